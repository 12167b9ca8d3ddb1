/**
 * Linearizable reads by ReadIndex (Raft dissertation §6.4), which write nothing to the log. One round is in flight at a
 * time. Reads that arrive meanwhile share the next round, because the current one may have started before they did.
 * Renewals of leases are such reads, each with a request and an answer.
 */
import { describeError, type Logger } from '@cluster/prelude'
import type { ProposalFailure } from '../replica.ts'
import type { Timers } from '../timers.ts'

export type LinearizableReadOptions<Request> = {
  /** Starts a round, which `onReady` ends. */
  readonly startRound: (reads: readonly { readonly request: Request }[]) => void
  readonly timers: Pick<Timers, 'after'>
  readonly monotonicMs: () => number
  readonly log: Logger
  readonly timeoutMs: number
  /** The maximum number of pending reads. Further reads fail with `too-many`. */
  readonly countMax: number
  /** The maximum number of reads in one round. Default: all that wait. */
  readonly roundSizeMax?: number
}

type Settle<Answer> = (failure: ProposalFailure | undefined, answer: Answer | undefined) => void

type Read<Request, Answer> = { readonly startMs: number; readonly request: Request; readonly settle: Settle<Answer> }

export class LinearizableReadQueue<Request = void, Answer = never> {
  readonly #options: LinearizableReadOptions<Request>
  /** The reads of the round in flight. Undefined if there is no round; empty if all its reads have timed out. */
  #current: Read<Request, Answer>[] | undefined
  /** How many reads of the round in flight have timed out. They were its first ones. */
  #timedOut = 0
  #next: Read<Request, Answer>[] = []
  #cancelSweep: (() => void) | undefined

  constructor(options: LinearizableReadOptions<Request>) {
    this.#options = options
  }

  get count(): number {
    return (this.#current?.length ?? 0) + this.#next.length
  }

  add(settle: Settle<Answer>, request: Request): void {
    const { countMax, monotonicMs, timers, timeoutMs } = this.#options
    if (this.count >= countMax) {
      settle('too-many', undefined)
      return
    }
    this.#next.push({ startMs: monotonicMs(), request, settle })
    this.#cancelSweep ??= timers.after(timeoutMs, this.#sweep)
  }

  /** Starts a ReadIndex round for the queued reads, unless one is in flight. */
  flush(): void {
    if (this.#current !== undefined || this.#next.length === 0) return
    this.#current = this.#next.splice(0, this.#options.roundSizeMax ?? this.#next.length)
    this.#timedOut = 0
    this.#options.startRound(this.#current)
  }

  /** Answers the queued reads without a round. Call it only if the state machine is at the current read index. */
  answerQueued(): void {
    this.#settle(this.#next.splice(0), undefined)
  }

  /** Answers the reads of the current ReadIndex round. Call it once the state machine has applied the read index. */
  onReady(answers?: readonly Answer[]): void {
    const reads = this.#current ?? []
    const awaited = answers?.slice(this.#timedOut)
    this.#current = undefined
    // Start the next ReadIndex round first, so that it runs while these reads are answered.
    this.flush()
    this.#settle(reads, undefined, awaited)
  }

  /** Fails all pending reads. */
  stop(): void {
    this.#cancelSweep?.()
    this.#settle([...(this.#current?.splice(0) ?? []), ...this.#next.splice(0)], 'stopped')
  }

  readonly #sweep = (): void => {
    const { monotonicMs, timeoutMs, timers } = this.#options
    const cutoffMs = monotonicMs() - timeoutMs
    const takeExpired = (reads: Read<Request, Answer>[]) =>
      reads.splice(0, reads.findLastIndex(({ startMs }) => startMs <= cutoffMs) + 1)
    const inFlight = takeExpired(this.#current ?? [])
    this.#timedOut += inFlight.length
    const expired = [...inFlight, ...takeExpired(this.#next)]
    const oldest = this.#current?.[0] ?? this.#next[0]
    this.#cancelSweep = oldest && timers.after(Math.ceil(oldest.startMs - cutoffMs), this.#sweep)
    this.#settle(expired, 'timeout')
  }

  #settle(
    reads: readonly Read<Request, Answer>[],
    failure: ProposalFailure | undefined,
    answers?: readonly Answer[],
  ): void {
    let at = 0
    for (const { settle } of reads) {
      try {
        settle(failure, answers?.[at++])
      } catch (error) {
        this.#options.log.error('the callback of a read threw', { reason: describeError(error).join('; ') })
      }
    }
  }
}
