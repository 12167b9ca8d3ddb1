/**
 * The files and ports of a machine in a cluster, on which fleetd and the set-up procedures must agree. The certificates
 * in `trust_dir`, and the order of a member's ports, belong to `@cluster/trust`.
 */
import { joinHostPort } from '@cluster/prelude'
import { type MemberPort, memberPorts } from '@cluster/trust'

/**
 * What the next start of fleetd does with its store, once: `bootstrap` founds a cluster, `force` goes on without the other
 * members, and `reset` moves the data aside and joins again. fleetd does it itself, so that socket activation cannot start
 * it in the middle of the change.
 */
export type StoreRequest = 'bootstrap' | 'force' | 'reset'

/**
 * A member's files outside `store_dir`: a `StoreRequest`, the reason why fleetd refused it, and the last known peer URLs.
 * Those are in `trust_dir` if there is one, where they outlast the deletion of the store.
 */
export const filesBesideStore = (storeDirectory: string, trustDirectory = '') => ({
  request: `${storeDirectory}.request`,
  refusal: `${storeDirectory}.refusal`,
  peers: trustDirectory === '' ? `${storeDirectory}.peers` : `${trustDirectory}/store-peers`,
})

/** What fleetd remembers in `trust_dir`. */
export const trustFiles = (trustDirectory: string) => ({
  /** On an agent, the last known client URLs of the members. */
  storeMembers: `${trustDirectory}/store-members`,
  /** On an agent, the latest state of the store that it has followed. */
  storeHistory: `${trustDirectory}/store-history`,
})

/** The values of `trust_dir`, `store_dir` and `audit_log` that a machine gets unless fleet.conf has others. */
export const defaultPaths = (stateDirectory: string) => ({
  trust: `${stateDirectory}/trust`,
  store: `${stateDirectory}/store`,
  auditLog: `${stateDirectory}/audit.log`,
})

/** The data directory of the package's kvd. */
export const kvdDataDirectory = '/var/lib/kvd/data'

/** The name under which an old directory is kept. */
export const asidePath = (path: string, nowMs: number): string =>
  `${path}.before-${new Date(nowMs).toISOString().replace(/:|\.\d+/g, '')}`

export const defaultFirstPort = 2379

/** All ports of a member. */
export const portsFrom = (firstPort: number): readonly number[] => memberPorts.map((_, offset) => firstPort + offset)

/** The start of every URL of a machine, up to the port. */
export const urlPrefixAt = (address: string): string => `https://${joinHostPort(address, '')}`

/** The URLs of a member's listeners. */
export function memberUrls(address: string, firstPort: number): Readonly<Record<MemberPort, string>> {
  const urlOf = (port: MemberPort): string => `${urlPrefixAt(address)}${firstPort + memberPorts.indexOf(port)}`
  return { client: urlOf('client'), peer: urlOf('peer'), join: urlOf('join') }
}

/** The `https://` URLs in a file or a setting. */
export const urlsIn = (text = ''): readonly string[] => text.match(/https:\/\/(\[[\da-f:.]+\]|[\w.-]+):\d+/gi) ?? []
