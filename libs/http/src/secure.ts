/**
 * The TLS code, which is imported lazily because it adds some milliseconds to start-up. It has a single entry point, so
 * that programs can bundle it as a separate file.
 */

export { createClientAuth } from './client-auth.ts'
export { openHttpsAgents } from './https-agents.ts'
export { connectionOptions, TlsContext } from './tls-context.ts'
