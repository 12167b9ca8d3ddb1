/** The options and the result of `connectEtcd`, `connectEtcd2` and `connectEtcd3`. */
import type { ClientTls, HttpClient } from '@cluster/http'
import type { Key, Kv } from '@cluster/kv'
import { checkPrefix } from '@cluster/kv/internal'
import {
  type Clock,
  type Handle,
  type Logger,
  type Random,
  silentLogger,
  systemClock,
  systemRandom,
} from '@cluster/prelude'
import { createEndpointPool } from './endpoints.ts'
import { chooseServerOwnerPolicy, findLocalStoreEndpoint } from './local-store.ts'

/** Keeps the store's member list across restarts, so that a client finds members that were added later. */
export type SavedMemberList = {
  /** The member list that the previous run saved through `keep`; `undefined` if there is none. */
  readonly before: string | undefined
  /** Saves the member list for the next run. Called when the list changes. */
  readonly keep: (text: string) => Promise<void>
}

/** The options that the v2 and the v3 client share. Only `endpoints` is required. */
export type EtcdConnectOptions = {
  /** One or more members or proxies of one cluster: `http://10.0.0.1:2379`, `unix:///run/cluster/kvd.sock`. */
  readonly endpoints: readonly string[]
  /**
   * `endpoints` are only the program's defaults. The socket of the local store is used instead if there is one, and a
   * server at a loopback address must belong to root, etcd, kvd or this user. The first store that answers is final.
   */
  readonly usesLocalStore?: boolean | undefined
  /** The current endpoints, if the caller tracks them. Called before each request; must not return an empty list. */
  readonly currentEndpoints?: (() => readonly string[] | undefined) | undefined
  /** Also use the client URLs that the store lists for its members, refreshed every few seconds while it changes. v2 API only. */
  readonly members?: SavedMemberList | undefined
  /** Wraps the HTTP client, for example to refuse some members. v2 API only. */
  readonly guard?: ((client: HttpClient) => HttpClient) | undefined
  /** A namespace that is prepended to every key and hidden from the caller. Default `/`: the whole store. */
  readonly prefix?: Key
  readonly username?: string | undefined
  readonly password?: string | undefined
  /** For `https` endpoints: the `ca` to trust, and this client's `key` and `cert`, as PEM. */
  readonly tls?: ClientTls | undefined
  /** Connect through this Unix socket, such as the local end of an SSH tunnel. */
  readonly socketPath?: string | undefined
  /** Timeout in milliseconds for each endpoint, until the response headers and between chunks of the body. Default 1000. */
  readonly requestTimeoutMs?: number
  /**
   * How often an idle watch checks that its server is alive, in ms. Default 1000. Keep this plus the request timeout well
   * below the TTLs in the store. A server that freezes for longer than a TTL expires keys when it resumes; if the watch
   * did not notice the freeze, its caller would wrongly conclude that the machines behind those keys have died.
   */
  readonly probeMs?: number
  /** Default: the system's clock and random source. */
  readonly clock?: Clock | undefined
  readonly random?: Random | undefined
  readonly log?: Logger | undefined
}

/** A `Kv` backed by etcd. `close` ends its connections and watches; later calls fail with `kv/closed`. */
export type EtcdStore = Kv &
  Handle &
  Pick<HttpClient, 'addresses'> & {
    /** The etcd API in use, so that error hints can suggest the right command. `v2` until detection has finished. */
    readonly api: () => 'v2' | 'v3'
    /** The endpoints in the order in which the next request would try them. */
    readonly endpoints: () => readonly string[]
    /** The ID of the cluster that has answered the last read, in hex. A restored store has a new one. */
    readonly clusterId: () => string | undefined
    /** Checks the health of one endpoint. Throws the same errors as `Kv.get`. */
    readonly check: (endpoint: string) => Promise<void>
  }

/** What all requests of one client share: its options with their defaults, and the health of its endpoints. */
export type EtcdClientState = ReturnType<typeof createEtcdClientState>

/**
 * Validates the options and fills in their defaults.
 *
 * @throws KvClientError `kv-client/invalid-endpoint`
 * @throws KvError `kv/invalid-key` for an invalid prefix
 */
export function createEtcdClientState(options: EtcdConnectOptions) {
  const { prefix = '/', password = '', requestTimeoutMs = 1000, probeMs = 1000 } = options
  const { clock = systemClock, random = systemRandom, log = silentLogger } = options
  checkPrefix(prefix)
  // The local store may start after this program, so the search goes on until a store has answered.
  const findLocal = (hasAnswered: boolean): readonly string[] | undefined => {
    const socket = hasAnswered ? undefined : findLocalStoreEndpoint()
    return socket === undefined ? undefined : [socket]
  }
  const discover = options.usesLocalStore === true ? findLocal : options.currentEndpoints
  const endpoints = createEndpointPool(options.endpoints, clock, random, discover)
  const serverOwners = chooseServerOwnerPolicy(options)
  return { ...options, endpoints, serverOwners, root: prefix, password, requestTimeoutMs, probeMs, clock, random, log }
}
