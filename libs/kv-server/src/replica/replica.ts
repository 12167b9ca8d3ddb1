/**
 * The interface through which the API handlers use the replicated store: they read the tree, propose commands and get
 * the applied index. It hides the WAL, Raft and the worker threads.
 */

import type { Store, StoreCommand, StoreCommandResult } from '@cluster/kv-store'
import type { LeasePort, ReplicaPort, SettledProposal as SettledWith } from '@cluster/replica/internal'
import type { MvccReplica } from './mvcc-replica.ts'

/** The result of a proposal. One that timed out may still be applied, which is also what etcd's error 300 means. */
export type ProposalResult = SettledWith<StoreCommandResult>

/** The Raft-replicated store as API handlers see it. IDs are hex without leading zeros; errors are `KvServerError`s. */
export interface Replica extends ReplicaPort<StoreCommand, StoreCommandResult>, LeasePort {
  readonly store: Store
  readonly v3: MvccReplica
}
