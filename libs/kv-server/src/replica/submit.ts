/** Runs a client's command linearizably: a write through the log, a quorum read by Raft's ReadIndex. */

import type { StoreCommand } from '@cluster/kv-store'
import type { ProposalCancellation } from '@cluster/replica/internal'
import type { ProposalResult, Replica } from './replica.ts'

/** Runs the command and calls `settle` exactly once, before any later command is applied. */
export function submitCommand(
  replica: Replica,
  command: StoreCommand,
  settle: (settled: ProposalResult) => void,
  caller?: ProposalCancellation,
): void {
  if (command.kind !== 'get') {
    replica.propose(command, settle, caller)
    return
  }
  replica.readIndex((failure) => {
    if (failure !== undefined) return settle({ kind: 'failed', failure })
    const { store, appliedIndex: index, appliedTerm: term } = replica
    settle({ kind: 'applied', outcome: store.read(command.path, command), index, term })
  })
}
