/** Delivers committed entries to the apply thread, and compacts Raft's in-memory log behind them. */
import type { Entry, Snapshot } from '@cluster/raft'
import { proposalSequenceFromBytes } from '../entry.ts'
import type { ConsensusToApplyMessage } from '../threads/messages.ts'
import type { CommittedProposalRange, RingOutbox } from '../threads/outbox.ts'
import type { ConsensusThreadDeps } from './context.ts'
import type { ProposalForwarder } from './forwarding.ts'
import { RecentEntryWindow } from './recent-entries.ts'
import type { CatchUpLogRetention } from './retained-entries.ts'

export type CommittedEntryFeedOptions = {
  readonly toApply: RingOutbox<ConsensusToApplyMessage>
  readonly forwarding: ProposalForwarder
  readonly retained: CatchUpLogRetention
  /** The last entry that was delivered during recovery. */
  readonly appliedIndex: number
  readonly recentMax: number
}

/** A one-member cluster keeps only this many applied entries in memory: no follower needs them, and they slow GC. */
const recentAloneMax = 256

export class CommittedEntryFeed {
  readonly #context: ConsensusThreadDeps
  readonly #options: CommittedEntryFeedOptions
  readonly #recent: RecentEntryWindow
  #appliedIndex: number
  #appliedTerm = 0
  #installedIndex = 0

  constructor(context: ConsensusThreadDeps, options: CommittedEntryFeedOptions) {
    this.#context = context
    this.#options = options
    this.#recent = new RecentEntryWindow(options.recentMax)
    this.#appliedIndex = options.appliedIndex
  }

  /** The last entry queued for the apply thread. A message that is queued now is handled after that entry is applied. */
  get appliedIndex(): number {
    return this.#appliedIndex
  }

  /** The term of the last entry that `deliver` has queued; 0 before the first. */
  get appliedTerm(): number {
    return this.#appliedTerm
  }

  /** The index of the latest snapshot from a leader. Local snapshots before it are obsolete. */
  get installedIndex(): number {
    return this.#installedIndex
  }

  noteMemberCount(count: number): void {
    const { recentMax } = this.#options
    this.#recent.countMax = count === 1 ? Math.min(recentMax, recentAloneMax) : recentMax
  }

  /** Passes committed entries to the state machine's thread. For its own proposals, it gets only sequence numbers. */
  deliver(entries: readonly Entry[]): void {
    const { raft, ticks } = this.#context
    const { toApply, forwarding, retained } = this.#options
    let run: CommittedProposalRange | undefined
    let compactTo: number | undefined
    for (const entry of entries) {
      const { index, term, kind, data } = entry
      this.#appliedIndex = index
      this.#appliedTerm = term
      compactTo = this.#recent.add(index, data.length) ?? compactTo
      retained.noteApplied(data.length)
      forwarding.noteCommittedTerm(term)
      if (kind !== 'command' || !forwarding.settle(data)) {
        run = undefined
        toApply.sendEntry(entry)
        continue
      }
      const number = proposalSequenceFromBytes(data)
      if (run !== undefined && term === run.term && number === (run.firstNumber + run.count) >>> 0) {
        run.count += 1
        continue
      }
      run = { firstIndex: index, term, firstNumber: number, count: 1 }
      toApply.sendRun(run)
    }
    raft.applied(this.#appliedIndex)
    if (compactTo !== undefined) compactTo = retained.release(compactTo, raft.status.peers, ticks())
    if (compactTo !== undefined) raft.compact(raft.snapshotAt(this.#appliedIndex, new Uint8Array(0)), compactTo)
  }

  /** Tells the apply thread to replace its state with the leader's snapshot, which it has stored already. */
  install({ index, term }: Snapshot): void {
    this.#options.forwarding.abandonAll(term)
    this.#context.notify({ type: 'install', snapshot: { index, term } })
    this.#appliedIndex = index
    this.#installedIndex = index
  }
}
