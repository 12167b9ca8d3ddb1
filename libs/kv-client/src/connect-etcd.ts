/** Connects to an etcd, and detects whether to use its v2 or its v3 API. */

import { type Kv, KvError } from '@cluster/kv'
import { argumentChecker, closedError, portRules, validateAbortSignal } from '@cluster/kv/internal'
import {
  createHandle,
  describeError,
  argumentRules as is,
  isClusterError,
  systemClock,
  systemRandom,
} from '@cluster/prelude'
import { connectEtcd2 } from './connect.ts'
import type { EtcdConnectOptions, EtcdStore } from './connect-options.ts'
import { parseEndpoint, splitApiPrefix } from './endpoints.ts'
import { monitorMemberHealth } from './member-health.ts'
import type { EtcdMembers } from './member-states.ts'
import { unlessAborted } from './unless-aborted.ts'

/** The options of `connectEtcd`. Only `endpoints` is required. */
export type ConnectEtcdOptions = EtcdConnectOptions & {
  /**
   * Persists which API was used at these endpoints. An upgrade to etcd 3.6 removes the v2 API; without this record, the
   * empty v3 keyspace would look as if all keys had been deleted.
   */
  readonly memory?: EtcdApiVersionFile | undefined
  /** With `log`, the client checks each member twice a minute, and calls this when one stops answering or is back. */
  readonly onMemberChange?: (() => void) | undefined
}

/** A small file that records the detected API across restarts. */
export type EtcdApiVersionFile = {
  /** The path of the file, for error messages. */
  readonly path: string
  /** Reads the recorded API version; `undefined` if nothing has been written yet. */
  readonly read: () => Promise<string | undefined>
  /** Replaces the content with the API version that was detected. */
  readonly write: (text: string) => Promise<void>
}

const optionRules = {
  endpoints: is.arrayOf(is.string),
  username: is.optional(is.string),
  password: is.optional(is.string),
  tls: is.optional(is.object),
  socketPath: is.optional(is.string),
  requestTimeoutMs: is.optional(is.positive),
  probeMs: is.optional(is.positive),
  ...portRules,
}

/**
 * Connects to an etcd or a kvd, by the v2 API if it has one, else by the v3 API. The first successful request decides,
 * and the choice is final, because etcd's two APIs have separate keyspaces. An endpoint that begins with `v2+` or `v3+`
 * chooses the API instead.
 * @throws KvClientError `kv-client/invalid-endpoint`
 * @throws KvError `kv/invalid-key` for an invalid prefix; `kv/invalid-argument`, which names the option
 */
export function connectEtcd(settings: ConnectEtcdOptions): EtcdStore & EtcdMembers {
  argumentChecker.members('options', settings, optionRules)
  const { memory, onMemberChange, ...given } = settings
  const { api, endpoints: urls } = splitApiPrefix(given.endpoints)
  const options = { ...given, endpoints: urls }
  const v2 = connectEtcd2(options)
  let v3: EtcdStore | undefined
  let found: EtcdStore | undefined
  const closing = new AbortController()
  // The recorded API version applies only to the same endpoints; others may belong to a different cluster.
  const endpoints = options.endpoints.toSorted().join(' ')

  const warn = (error: unknown): undefined => {
    options.log?.warn('the API of the store is not remembered', { error: describeError(error).join(': ') })
  }

  const find = async (): Promise<EtcdStore> => {
    const before = await memory?.read().catch(warn)
    const use = async (store: EtcdStore, text: string): Promise<EtcdStore> => {
      // A failure to persist the choice must not prevent using the store.
      if (text !== before) await memory?.write(text).catch(warn)
      const { log, clock = systemClock, random = systemRandom } = options
      if (log !== undefined) {
        const members = options.members === undefined ? [...new Set(urls.map(parseEndpoint))] : store.endpoints
        const checks = { endpoints: members, ask: store.check, onChange: onMemberChange }
        void monitorMemberHealth({ ...checks, clock, random, log }, closing.signal)
      }
      // Cache the client for the detected API, even if every caller that waited for the detection has aborted.
      found = store
      return store
    }
    const [oldApi, newApi] = [`v2 ${endpoints}`, `v3 ${endpoints}`]
    if (api !== undefined && before === (api === 'v2' ? newApi : oldApi)) {
      options.log?.warn(`${endpoints} was used by its other API before, and the ${api} API has separate keys`, {
        hint: `unless "kvctl migrate" has copied the keys, replace ${api}+ with ${before.slice(0, 2)}+ before the address`,
      })
    }
    if (api === 'v2' || (api === undefined && before !== newApi && (await hasApi(v2)))) return use(v2, oldApi)
    if (api === undefined && before === oldApi) {
      throw new KvError('kv/invalid-answer', `${endpoints} has lost its v2 API, and with it the keys of this cluster`, {
        hint: `start an etcd up to 3.5 with --enable-v2; to start empty in the v3 API, remove ${memory?.path}`,
      })
    }
    // Load gRPC and protobufjs only if they are needed.
    const { connectEtcd3 } = await import('./v3/connect.ts')
    if (closing.signal.aborted) throw closedError()
    v3 ??= connectEtcd3(options)
    if (api === 'v3' || (await hasApi(v3))) return use(v3, newApi)
    const hint = 'check that the endpoints are client addresses of an etcd or a kvd'
    if (before === newApi) {
      throw new KvError('kv/invalid-answer', `${endpoints} has no v3 API, by which it was used before`, {
        hint: `${hint}; if there is another store now, remove ${memory?.path}`,
      })
    }
    throw new KvError('kv/invalid-answer', `${endpoints} does not answer as etcd does`, { hint })
  }
  let finding: Promise<EtcdStore> | undefined
  const store = async (signal: AbortSignal | undefined): Promise<EtcdStore> => {
    if (found !== undefined) return found
    validateAbortSignal(signal)
    if (closing.signal.aborted) throw closedError()
    finding ??= find().finally(() => {
      finding = undefined
    })
    return unlessAborted(finding, signal)
  }

  return {
    range: async (prefix, signal, options) => (await store(signal)).range(prefix, signal, options),
    get: async (key, signal) => (await store(signal)).get(key, signal),
    put: async (key, value, options) => (await store(options?.signal)).put(key, value, options),
    delete: async (key, options) => (await store(options?.signal)).delete(key, options),
    deletePrefix: async (prefix, signal) => (await store(signal)).deletePrefix(prefix, signal),
    async *watch(prefix, after, signal, options) {
      try {
        yield* (await store(signal)).watch(prefix, after, signal, options)
      } catch (error) {
        if (!isClusterError(error, 'kv/aborted') && !closing.signal.aborted) throw error
      }
    },
    memberStates: v2.memberStates,
    api: () => (found ?? v2).api(),
    clusterId: () => found?.clusterId(),
    endpoints: () => (found ?? v2).endpoints(),
    check: async (endpoint) => (await store(undefined)).check(endpoint),
    addresses: () => (found ?? v2).addresses(),
    ...createHandle(async () => {
      closing.abort()
      await v2.close()
      await v3?.close()
    }),
  }
}

/**
 * Whether the server speaks the etcd API (v2 or v3) that `kv` uses. False only if the response is invalid for that API.
 * An outage or a missing leader throws, so that the client does not switch to the other API's empty keyspace.
 */
async function hasApi(kv: Kv): Promise<boolean> {
  try {
    await kv.get('/any')
    return true
  } catch (error) {
    if (isClusterError(error, 'kv/refused')) return true
    if (isClusterError(error, 'kv/invalid-answer')) return false
    throw error
  }
}
