/** TLS options for clients that open their own connections, such as gRPC. */
import type { ConnectionOptions } from 'node:tls'
import type { Logger } from '@cluster/prelude'
import type { ClientTls } from './tls.ts'

/**
 * Returns a function that gives the `tls.connect` options for a new connection: the current credentials, and our
 * verification of the server.
 *
 * @param log receives a message when files are reloaded
 * @throws HttpError `http/tls-file` if a key, certificate or CRL is invalid
 */
export async function createTlsOptionsProvider(options: ClientTls, log?: Logger): Promise<() => ConnectionOptions> {
  // Imported lazily: the TLS code adds a few milliseconds to start-up.
  const { tlsConnectOptions, TlsContext } = await import('./secure.ts')
  const tls = new TlsContext(options, log)
  return () => tlsConnectOptions(tls, options)
}
