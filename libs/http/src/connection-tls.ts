/** For clients that make their connections themselves. */
import type { ConnectionOptions } from 'node:tls'
import type { Logger } from '@cluster/prelude'
import type { ClientTls } from './tls.ts'

/**
 * What to tell Node for each connection over TLS: options that follow their files, with our check of the server.
 *
 * @param log told when files have changed
 * @throws HttpError `http/tls-file` when something in the options cannot be used
 */
export async function openConnectionTls(options: ClientTls, log?: Logger): Promise<() => ConnectionOptions> {
  // Read when it is first needed: TLS costs every program a few milliseconds.
  const { connectionOptions, TlsContext } = await import('./secure.ts')
  const tls = new TlsContext(options, log)
  return () => connectionOptions(tls, options)
}
