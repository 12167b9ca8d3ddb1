/**
 * All that the API knows about the replicated store: a tree to read, a way to apply commands, and the position of the
 * log. Log, consensus and threads are behind it.
 */
import type { Command, Outcome, Store } from '@cluster/kv-store/v2'
import type { ReplicaPort, Settled as SettledWith } from '@cluster/replica/parts'

/** The result of a proposal. One that timed out may still be applied, which is also what etcd's error 300 means. */
export type Settled = SettledWith<Outcome>

/**
 * The Raft-replicated store as the API handlers see it. IDs are hex without leading zeros; errors are `KvServerError`s.
 */
export interface Replica extends ReplicaPort<Command, Outcome> {
  readonly store: Store
}
