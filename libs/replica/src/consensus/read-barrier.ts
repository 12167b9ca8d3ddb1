/** Finds out, by a ReadIndex round, when this member has every entry that was committed before a point in time. */
import type { Ready } from '@cluster/raft'
import type { ConsensusThreadDeps } from './context.ts'

export class ReadBarrier {
  readonly #context: Pick<ConsensusThreadDeps, 'raft'>
  #state:
    | { readonly kind: 'idle' | 'requested' }
    | { readonly kind: 'asking'; readonly read: number }
    | { readonly kind: 'confirmed'; readonly index: number } = { kind: 'idle' }

  constructor(context: Pick<ConsensusThreadDeps, 'raft'>) {
    this.#context = context
  }

  /** Requests a ReadIndex round that covers everything committed until now. It supersedes an earlier request. */
  request(): void {
    this.#state = { kind: 'requested' }
  }

  /** Handles the ReadIndex results of a `Ready`. If this barrier's request has failed, `poll` repeats it. */
  onReads(reads: Ready['reads']): void {
    for (const read of reads) {
      if (this.#state.kind !== 'asking' || read.read !== this.#state.read) continue
      this.#state = read.kind === 'confirmed' ? { kind: 'confirmed', index: read.index } : { kind: 'requested' }
    }
  }

  /** Starts the round as soon as there is a leader. Returns true once, when `appliedIndex` has reached the read index. */
  poll(appliedIndex: number): boolean {
    const { raft } = this.#context
    const state = this.#state
    if (state.kind === 'requested' && raft.role.leader !== undefined)
      this.#state = { kind: 'asking', read: raft.readIndex() }
    if (state.kind !== 'confirmed' || appliedIndex < state.index) return false
    this.#state = { kind: 'idle' }
    return true
  }
}
