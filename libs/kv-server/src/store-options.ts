/** The options of `openStore`, and their validation for callers whose types prove nothing. */
import type { ListenAddress, PeerTls, ServerTls } from '@cluster/http'
import { KvError } from '@cluster/kv'
import { argumentChecker, portRules } from '@cluster/kv/internal'
import type { Logger, Meter } from '@cluster/prelude'
import { type ArgumentRule, argumentRules as is } from '@cluster/prelude'
import type { ClusterSettings, ElectionTiming, SnapshotLimits } from '@cluster/replica/internal'
import type { V3Options } from './v3/settings.ts'

/** The options of `openStore`. A store of one member needs only `dir`; one of several also needs `id` and `members`. */
export type OpenStoreOptions = {
  /** The data directory, created if missing. Its parent must exist. Only one member can use it. */
  readonly dir: string
  /** This member's key in `members`: up to 64 letters, digits, dots, dashes and underscores. */
  readonly id?: string | undefined
  /**
   * The URL of each member by its ID, including this one: `{ a: 'http://127.0.0.1:7380', … }`. All founding members
   * need the same list. After the first start the list in the log applies; change it with `addMember` and `removeMember`.
   */
  readonly members?: Readonly<Record<string, string>> | undefined
  /** For a member that `addMember` has added to a running cluster: that cluster's `status.clusterId`. */
  readonly joins?: string | undefined
  /** Where to listen for the other members. Default: host and port of this member's URL. */
  readonly listen?: ListenAddress | undefined
  /**
   * For `https` URLs: this member's `key` and `cert`, and the `ca` that signed those of all members. A member's certificate
   * must be valid for both a server and a client, and the holder of any such certificate of `ca` counts as a member.
   */
  readonly tls?: PeerTls | undefined
  /** Allows member URLs beyond loopback without `tls.ca`. Any host that reaches the port can then change the keys. */
  readonly trustsNetwork?: boolean | undefined
  /**
   * Makes this member a cluster of one, with the data that it has. Use it only if the majority is permanently lost. It
   * acts once: it is ignored until the member has been opened without it.
   */
  readonly isForcedNewCluster?: boolean | undefined
  /** Where to serve etcd's v2 and v3 APIs to other processes. Port 0 picks a free port. */
  readonly serve?: ListenAddress | undefined
  /** Serves those APIs over HTTPS. With `ca`, clients must present a certificate signed by that CA. */
  readonly serveTls?: ServerTls | undefined
  /** The quota, limits and automatic compaction of the v3 API. */
  readonly v3?: Omit<V3Options, 'jwt'> | undefined
  /** Raft's timeouts, the same on all members. */
  readonly timing?: ElectionTiming | undefined
  /** How long a write waits for its commit, and a read for a majority, in milliseconds. Default 7000. */
  readonly proposalTimeoutMs?: number | undefined
  /** When the member takes snapshots. */
  readonly snapshots?: Partial<SnapshotLimits> | undefined
  /** The size of the log's files, the same on all members. Default 16 MiB. A value must fit into one. */
  readonly segmentSizeBytes?: number | undefined
  /** `none` runs consensus and the log in this thread, where each flush blocks the event loop. Default: `workers`. */
  readonly threads?: 'workers' | 'none' | undefined
  /** For bundled programs: the built file of `@cluster/kv-server/worker`. */
  readonly workerFile?: string | URL | undefined
  /** Aborts `openStore`, which rejects with the signal's reason. Once the store is open, use `close`. */
  readonly signal?: AbortSignal | undefined
  /** Gets elections, and problems with the disk and the other members. `console` will do. */
  readonly log?: Logger | undefined
  /** Gets the member's metrics. */
  readonly meter?: Meter | undefined
  /** Called once when an open store has failed or its member was removed. All calls fail from then on; `close` it. */
  readonly onFatal?: ((error: Error) => void) | undefined
}

export const flag: ArgumentRule = { expected: 'true or false', test: (value) => typeof value === 'boolean' }
const address = is.having("an address, such as { kind: 'tcp', host: '127.0.0.1', port: 2379 }", 'kind')
const credentials = is.having('{ key, cert, ca }', 'key', 'cert')

const rules: Readonly<Record<keyof OpenStoreOptions, ArgumentRule>> = {
  dir: { ...is.string, expected: 'the path of a directory', test: (value) => is.string.test(value) && value !== '' },
  id: is.optional(is.string),
  members: is.optional({
    ...is.object,
    expected: "the URL of each member by its ID, such as { a: 'http://127.0.0.1:7380' }",
    test: (value) => is.object.test(value) && Object.values(Object(value)).every(is.string.test),
  }),
  joins: is.optional({
    ...is.string,
    expected: 'the status.clusterId of a running member',
    test: (value) => typeof value === 'string' && /^[\da-f]{1,16}$/.test(value),
  }),
  listen: is.optional(address),
  tls: is.optional(credentials),
  trustsNetwork: is.optional(flag),
  isForcedNewCluster: is.optional(flag),
  serve: is.optional(address),
  serveTls: is.optional(credentials),
  v3: is.optional(is.object),
  timing: is.optional(is.having('{ heartbeatMs, electionMs }', 'heartbeatMs', 'electionMs')),
  proposalTimeoutMs: is.optional(is.integer(1, 2 ** 31 - 1)),
  snapshots: is.optional(is.object),
  segmentSizeBytes: is.optional(is.integer(1)),
  threads: is.optional(is.oneOf(['workers', 'none'])),
  workerFile: is.optional(is.either(is.string, is.having('a URL', 'href'))),
  signal: is.optional(is.signal),
  log: portRules.log,
  meter: is.optional(is.having('a meter', 'counter', 'gauge')),
  onFatal: is.optional(is.function),
}

/** Each option that means nothing without another one. Ignoring `tls`, for example, would serve without it. */
const needs = [
  ['id', 'members'],
  ['members', 'id'],
  ['joins', 'members'],
  ['listen', 'members'],
  ['tls', 'members'],
  ['serveTls', 'serve'],
] as const

/**
 * Validates the options, and returns the settings of the cluster; undefined for a store without members.
 * @throws KvError `kv/invalid-argument`, which names the option
 */
export function parseStoreOptions(options: OpenStoreOptions): ClusterSettings | undefined {
  argumentChecker.options('options', options, rules)
  for (const [given, needed] of needs) {
    if (options[given] !== undefined && options[needed] === undefined)
      throw new KvError('kv/invalid-argument', `options.${needed} is missing, and options.${given} needs it`)
  }
  const { id, members, joins, listen, tls, trustsNetwork } = options
  return id === undefined || members === undefined ? undefined : { id, members, joins, listen, tls, trustsNetwork }
}
