/**
 * Linearizable reads by ReadIndex (Raft dissertation §6.4), which write nothing to the log. One round is in flight at a
 * time. Reads that arrive meanwhile share the next round, because the current one may have started before they did.
 */
import { describeError, type Logger } from '@cluster/prelude'
import type { ProposalFailure, ReadIndexCallback } from '../replica.ts'
import type { Timers } from '../timers.ts'
import type { ConsensusThreadSender } from './consensus-link.ts'

export type LinearizableReadOptions = {
  readonly link: Pick<ConsensusThreadSender, 'send'>
  readonly timers: Pick<Timers, 'after'>
  readonly monotonicMs: () => number
  readonly log: Logger
  readonly timeoutMs: number
  /** The maximum number of pending reads. Further reads fail with `too-many`. */
  readonly countMax: number
}

type Read = { readonly startMs: number; readonly settle: ReadIndexCallback }

const sweepMs = 500

export class LinearizableReadQueue {
  readonly #options: LinearizableReadOptions
  /** The reads of the round in flight. Undefined if there is no round; empty if all its reads have timed out. */
  #current: Read[] | undefined
  #next: Read[] = []
  #cancelSweep: (() => void) | undefined

  constructor(options: LinearizableReadOptions) {
    this.#options = options
  }

  get count(): number {
    return (this.#current?.length ?? 0) + this.#next.length
  }

  add(settle: ReadIndexCallback): void {
    const { countMax, monotonicMs, timers } = this.#options
    if (this.count >= countMax) {
      settle('too-many')
      return
    }
    this.#next.push({ startMs: monotonicMs(), settle })
    this.#cancelSweep ??= timers.after(sweepMs, this.#sweep)
  }

  /** Starts a ReadIndex round for the queued reads, unless one is in flight. */
  flush(): void {
    if (this.#current !== undefined || this.#next.length === 0) return
    this.#current = this.#next
    this.#next = []
    this.#options.link.send({ type: 'read-index' })
  }

  /** Answers the queued reads without a round. Call it only if the state machine is at the current read index. */
  answerQueued(): void {
    this.#settle(this.#next.splice(0), undefined)
  }

  /** Answers the reads of the current ReadIndex round. Call it once the state machine has applied the read index. */
  onReady(): void {
    const reads = this.#current ?? []
    this.#current = undefined
    // Start the next ReadIndex round first, so that it runs while these reads are answered.
    this.flush()
    this.#settle(reads, undefined)
  }

  /** Fails all pending reads. */
  stop(): void {
    this.#cancelSweep?.()
    this.#settle([...(this.#current?.splice(0) ?? []), ...this.#next.splice(0)], 'stopped')
  }

  readonly #sweep = (): void => {
    const { monotonicMs, timeoutMs, timers } = this.#options
    const cutoffMs = monotonicMs() - timeoutMs
    const expired = [this.#current ?? [], this.#next].flatMap((reads) =>
      reads.splice(0, reads.findLastIndex(({ startMs }) => startMs <= cutoffMs) + 1),
    )
    this.#cancelSweep = this.count === 0 ? undefined : timers.after(sweepMs, this.#sweep)
    this.#settle(expired, 'timeout')
  }

  #settle(reads: readonly Read[], failure: ProposalFailure | undefined): void {
    for (const { settle } of reads) {
      try {
        settle(failure)
      } catch (error) {
        this.#options.log.error('the callback of a read threw', { reason: describeError(error).join('; ') })
      }
    }
  }
}
