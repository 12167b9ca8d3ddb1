/**
 * Serves the store of a cluster at a unix socket, for programs that have no certificate. Each request goes to a member with
 * this machine's certificate, so the members apply this machine's rights to it.
 */
import { type ClientTls, createHttpClient, type Exchange, type HttpClient, serveExchanges } from '@cluster/http'
import { createHandle, type Handle, type Logger, silentMeter } from '@cluster/prelude'
import { createForwarder } from './forward.ts'
import { createProxyHandler } from './open-proxy.ts'

export type LocalProxyOptions = {
  /** The socket. Whoever can enter its directory may use it, unless all users can. */
  readonly path: string
  /** The client URLs of the members, healthy ones first. */
  readonly endpoints: () => readonly string[]
  readonly tls: ClientTls | undefined
  /** Wraps the client that reaches the members, to refuse some of them. */
  readonly guard?: ((client: HttpClient) => HttpClient) | undefined
  readonly log: Logger
}

/**
 * Starts listening. A request with a port in its `Host` header goes only to the member with that address, so that a client
 * can check the health of each member.
 *
 * @throws HttpError when the socket cannot be listened on
 */
export async function openLocalProxy(options: LocalProxyOptions): Promise<Handle> {
  const { path, endpoints, tls, guard = (plain) => plain, log } = options
  const client = guard(createHttpClient({ tls }))
  const available = (exchange?: Pick<Exchange, 'header'>): string[] => {
    const host = exchange?.header('host') ?? ''
    const isAddressed = /:\d+$/.test(host) && !/^(localhost|127\.0\.0\.1):(2379|4001)$/.test(host)
    return endpoints().filter((url) => !isAddressed || new URL(url).host === host)
  }
  // The caller's own requests keep the order current, so failures here need not be recorded.
  const pool = { available, postpone: () => undefined, suspend: () => undefined }
  const forever = Number.POSITIVE_INFINITY
  const timeouts = { timeToConnectMs: 3000, timeToSendMs: 5000, timeToHeadersMs: forever, idleTimeoutMs: forever }
  const forward = createForwarder({ endpoints: pool, client, timeouts, log, meter: silentMeter })
  const listen = { kind: 'unix', path, mode: 'as-directory' } as const
  const listener = await serveExchanges(createProxyHandler({}, pool, forward), { listen, log })
  return {
    ...createHandle(async () => {
      await listener.close(200)
      await client.close()
    }),
  }
}
