/**
 * Synchronizes a member with the cluster time. The member asks the leader and measures the round trip, which bounds the
 * age of the answer. See docs/decisions/013-replication.md.
 */
import type { MemberId } from '@cluster/raft'
import type { ClusterTime } from '../cluster-time.ts'
import type { Timers } from '../timers.ts'
import type { ClockRequest, ClockResponse } from '../transport/peers.ts'

export type TimeExchangeOptions = {
  readonly time: ClusterTime
  /** Identifies this process, so that answers to an earlier run are ignored. */
  readonly origin: number
  readonly monotonicMs: () => number
  readonly timers: Timers
  readonly isLeader: () => boolean
  /** Whether this member and `others` are a majority of the voters. */
  readonly isMajorityWith: (others: ReadonlySet<MemberId>) => boolean
  /** Sends a request to the leader, or from a leader to all other members. It may be lost. */
  readonly send: (question: ClockRequest) => void
  /** Called repeatedly when a start has waited long for the time. */
  readonly onWaiting: () => void
}

const askEveryMs = 100
/** A starting leader asks the others this many times before it may fall back to its own wall clock. */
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

  /** The cluster time if it is known, and otherwise the latest time in the log. */
  get provedMs(): number {
    const { time } = this.#options
    return this.#isKnown ? time.nowMs() : time.loggedMs
  }

  /**
   * Asks until an answer arrives within `answerMsMax`, or until this member leads and a majority does not know the
   * time.
   */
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

  /** Accepts this member's current time as the cluster time. */
  know(): void {
    const start = this.#start
    this.stop()
    this.#isKnown = true
    start?.onKnown()
  }

  /** Discards the answers collected under the previous leader. */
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

  /** Stops asking. */
  stop(): void {
    this.#start = undefined
    this.#cancel?.()
  }
}
