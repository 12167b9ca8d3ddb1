/** From endpoints and credentials to a store. */
import { type ClientTls, createHttpClient, type HttpClient } from '@cluster/http'
import { checkPrefix, type Key, type Kv } from '@cluster/kv'
import { type Clock, type Logger, type Random, silentLogger } from '@cluster/prelude'
import { systemClock, systemRandom } from '@cluster/prelude/system'
import { createEndpoints } from './endpoints.ts'
import { createEtcd2Kv } from './etcd2.ts'
import { checkEndpoint } from './exchange.ts'
import { followMembers, type KnownMembers, listClientUrls } from './follow-members.ts'

export type EtcdConnectOptions = {
  /** One or more members or proxies of one cluster: `http://10.0.0.1:2379`. */
  readonly endpoints: readonly string[]
  /** Also use the members that the store lists, and ask for them every few seconds. By the v2 API only. */
  readonly members?: KnownMembers | undefined
  /** Everything is kept below this prefix, which callers do not see. Default `/`: the whole store. */
  readonly prefix?: Key
  readonly username?: string | undefined
  readonly password?: string | undefined
  /** For `https` endpoints; see `readTlsFiles` of `@cluster/http`. */
  readonly tls?: ClientTls | undefined
  /** Every connection goes to this socket, the near end of a tunnel to the endpoint. */
  readonly socketPath?: string | undefined
  /**
   * How long one endpoint may take to begin its answer, and to stay silent in the middle of it. Default 1000. A read
   * may take that long for each endpoint.
   */
  readonly requestTimeoutMs?: number
  /**
   * How often a quiet watch looks whether its server still lives, unless that answered another request meanwhile.
   * Default 1000. Keep this and the request timeout together well below the times to live in the store: a store that
   * stood still for longer lets keys expire when it goes on, and a watch that did not notice would tell of them as if
   * their owners had vanished.
   */
  readonly probeMs?: number
  /** Default: those of this computer. */
  readonly clock?: Clock | undefined
  readonly random?: Random | undefined
  readonly log?: Logger | undefined
}

/** A store and its connections. */
export type EtcdStore = Kv &
  AsyncDisposable &
  Pick<HttpClient, 'addresses'> & {
    /** By which API it is used: for what people are told to type. `v2` as long as that is not known. */
    readonly api: () => 'v2' | 'v3'
    /** Whether one of the endpoints serves. Errors as `get`. */
    readonly check: (endpoint: string) => Promise<void>
  }

/**
 * A store in an etcd that speaks the v2 API. No key is read yet: the first request finds out whether anybody is there.
 * Dispose of it to close the connections it keeps. `addresses` tells where it really is, whatever names it was given by.
 *
 * @throws KvClientError `kv-client/invalid-endpoint`
 * @throws KvError `kv/invalid-key` for a prefix that is none
 */
export function connectEtcd2({
  endpoints,
  members,
  prefix = '/',
  username,
  password = '',
  tls,
  socketPath,
  requestTimeoutMs = 1000,
  probeMs = 1000,
  clock = systemClock,
  random = systemRandom,
  log = silentLogger,
}: EtcdConnectOptions): EtcdStore {
  checkPrefix(prefix)
  const scored = createEndpoints(endpoints, clock, random)
  const http = createHttpClient({ tls, log })
  const client: HttpClient =
    socketPath === undefined ? http : { ...http, fetch: (request) => http.fetch({ ...request, socketPath }) }
  const authorization =
    username === undefined ? undefined : `Basic ${Buffer.from(`${username}:${password}`).toString('base64')}`
  const connection = { client, endpoints: scored, requestTimeoutMs, authorization, log }
  const kv = createEtcd2Kv({ connection, clock, random, root: prefix, probeMs })
  const closing = new AbortController()
  if (members !== undefined) {
    const list = () => listClientUrls(connection, closing.signal)
    void followMembers({ ...members, endpoints: scored, list, clock, random, log }, closing.signal)
  }
  return {
    ...kv,
    api: () => 'v2',
    check: (endpoint) => checkEndpoint(connection, endpoint),
    addresses: client.addresses,
    [Symbol.asyncDispose]: () => {
      closing.abort()
      return client[Symbol.asyncDispose]()
    },
  }
}
