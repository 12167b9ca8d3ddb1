/** TLS options for clients that open their own connections, such as gRPC. */
import type { Duplex } from 'node:stream'
import type { ConnectionOptions } from 'node:tls'
import type { Logger } from '@cluster/prelude'
import { getOrCreate } from '@cluster/prelude'
import type { ClientTls } from './tls.ts'

/** Both parts of a client's TLS. Every connection needs both. */
export type TlsConnector = {
  /**
   * The `tls.connect` options for a new connection: the current credentials, and our verification of the server. The same
   * object is returned until a file changes.
   */
  readonly options: () => ConnectionOptions
  /** Protects a new socket from the certificates of a hostile server. Call it before the socket has connected. */
  readonly guard: (socket: Duplex) => void
}

/**
 * Loads the TLS code and the credentials of a client.
 *
 * @param log receives a message when files are reloaded
 * @throws HttpError `http/tls-file` if a key, certificate or CRL is invalid
 */
export async function createTlsConnector(options: ClientTls, log?: Logger): Promise<TlsConnector> {
  // Imported lazily: the TLS code adds a few milliseconds to start-up.
  const { guardClientSocket, tlsConnectOptions, TlsContext } = await import('./secure.ts')
  const tls = new TlsContext(options, log)
  const byContext = new WeakMap<object, ConnectionOptions>()
  return {
    options: () => getOrCreate(byContext, tls.context(), () => tlsConnectOptions(tls, options)),
    guard: guardClientSocket,
  }
}
