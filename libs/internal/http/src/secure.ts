/**
 * The TLS code, which is imported lazily because it adds some milliseconds to start-up. It has a single entry point, so
 * that programs can bundle it as a separate file.
 */

export { openHttpsAgents } from './https-agents.ts'
export { guardClientSocket, peerCertificateChain } from './peer-chain.ts'
export { TlsContext, tlsConnectOptions } from './tls-context.ts'
export { terminateTls } from './tls-listener.ts'
