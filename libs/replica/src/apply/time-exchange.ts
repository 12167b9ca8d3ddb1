/**
 * How a member gets the cluster's time. It asks, and measures how long the answer took: so it knows how old the answer can
 * be, wherever it has waited. See docs/decisions/013-replication.md.
 */
import type { MemberId } from '@cluster/raft'
import type { ClusterTime } from '../cluster-time.ts'
import type { Timers } from '../timers.ts'
import type { ClockRequest, ClockResponse } from '../transport/peers.ts'

export type TimeExchangeOptions = {
  readonly time: ClusterTime
  /** Marks this life of the process. */
  readonly origin: number
  readonly monotonicMs: () => number
  readonly timers: Timers
  readonly isLeader: () => boolean
  /** Whether this member and those are most of the voters. */
  readonly isMajorityWith: (others: ReadonlySet<MemberId>) => boolean
  /** To the leader; from a leader, to all others. It may get lost. */
  readonly send: (question: ClockRequest) => void
  /** Told again and again when a start has waited for long. */
  readonly onWaiting: () => void
}

const askEveryMs = 100
/** So many times a leader that starts asks in vain before its own wall clock may count. */
const asksOfLeader = 3
const asksUntilProblem = 50

export class TimeExchange {
  readonly #options: TimeExchangeOptions
  #start: { readonly answerMsMax: number; readonly onKnown: () => void } | undefined
  #isKnown = false
  #asks = 0
  /** Members whose latest answer was that they do not know the time. */
  readonly #unknowing = new Set<MemberId>()
  #cancel: (() => void) | undefined

  constructor(options: TimeExchangeOptions) {
    this.#options = options
  }

  /** The time, or the latest one in the log as long as this member has only its wall clock. */
  get provedMs(): number {
    const { time } = this.#options
    return this.#isKnown ? time.nowMs() : time.loggedMs
  }

  /** Asks until an answer takes at most `answerMsMax`, or this member leads and nobody knows better. */
  learn(answerMsMax: number, onKnown: () => void): void {
    this.#start = { answerMsMax, onKnown }
    this.#askAgain()
  }

  readonly #askAgain = (): void => {
    const { isLeader, isMajorityWith, timers, onWaiting } = this.#options
    if (isLeader() && this.#asks >= asksOfLeader && isMajorityWith(this.#unknowing)) {
      this.know()
      return
    }
    this.#asks += 1
    if (this.#asks > asksUntilProblem) onWaiting()
    this.ask()
    this.#cancel = timers.after(askEveryMs, this.#askAgain)
  }

  /** This member's time counts from now on. */
  know(): void {
    const start = this.#start
    this.stop()
    this.#isKnown = true
    start?.onKnown()
  }

  /** Others are asked from now on. */
  noteNewLeader(): void {
    this.#asks = 0
    this.#unknowing.clear()
  }

  ask(): void {
    const { origin, monotonicMs, send } = this.#options
    if (!this.#isSource) send({ origin, askedMs: monotonicMs() })
  }

  answer({ origin, askedMs }: ClockRequest): ClockResponse {
    return { origin, askedMs, timeMs: this.#isKnown ? this.#options.time.nowMs() : undefined }
  }

  hear(member: MemberId, { origin, askedMs, timeMs }: ClockResponse): void {
    const { time, monotonicMs } = this.#options
    if (origin !== this.#options.origin || this.#isSource) return
    if (timeMs === undefined) {
      this.#unknowing.add(member)
      return
    }
    this.#unknowing.delete(member)
    const tookMs = monotonicMs() - askedMs
    time.follow(timeMs, tookMs)
    if (this.#start !== undefined && tookMs <= this.#start.answerMsMax) this.know()
  }

  get #isSource(): boolean {
    return this.#isKnown && this.#options.isLeader()
  }

  /** Gives up a start. */
  stop(): void {
    this.#start = undefined
    this.#cancel?.()
  }
}
