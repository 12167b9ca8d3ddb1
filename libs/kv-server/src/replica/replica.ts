/**
 * All that the API knows about the replicated store: a tree to read, a way to apply commands, and the position of the
 * log. Log, consensus and threads are behind it.
 */
import type { Command, Store, StoreCommandResult } from '@cluster/kv-store/v2'
import type { ReplicaPort, SettledProposal as SettledWith } from '@cluster/replica/parts'

/** The result of a proposal. One that timed out may still be applied, which is also what etcd's error 300 means. */
export type ProposalResult = SettledWith<StoreCommandResult>

/**
 * The Raft-replicated store as the API handlers see it. IDs are hex without leading zeros; errors are `KvServerError`s.
 */
export interface Replica extends ReplicaPort<Command, StoreCommandResult> {
  readonly store: Store
}
