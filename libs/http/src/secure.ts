/**
 * What is read only where TLS is spoken: with all that reads certificates, it would cost every program some milliseconds.
 * One file, so that programs can be built with it apart.
 */

export { createClientAuth } from './client-auth.ts'
export { openHttpsAgents } from './https-agents.ts'
export { connectionOptions, TlsContext } from './tls-context.ts'
