import type { MemberId } from '@cluster/raft'
import { findMajorityTime } from '../majority-clock.ts'
import type { ClockRequest, ClockResponse } from '../transport/peers.ts'
import type { ApplyThreadDeps } from './context.ts'

const askEveryMs = 100
/** How many times a starting leader asks its peers for the cluster time before it falls back to their wall clocks. */
const asksOfLeader = 3
/** How many times a starting leader asks the remaining voters for their wall clocks if those received disagree. */
const asksForMissingClocks = 50
const asksUntilProblem = 50

export class ClusterClockSync {
  readonly #context: ApplyThreadDeps
  readonly #onWaiting: () => void
  #start: { readonly answerMsMax: number; readonly onKnown: () => void } | undefined
  #isKnown = false
  #asks = 0
  /** For each peer that is still starting: its reported wall clock minus our monotonic clock (a lower bound). */
  readonly #wallClocks = new Map<MemberId, number>()
  #cancel: (() => void) | undefined

  /** @param onWaiting called repeatedly while a starting member has waited long for its clock to be synchronized */
  constructor(context: ApplyThreadDeps, onWaiting: () => void) {
    this.#context = context
    this.#onWaiting = onWaiting
  }

  /** The time on the members' shared clock once this member has synchronized; until then, the log's latest time. */
  get provedMs(): number {
    const { time } = this.#context
    return this.#isKnown ? time.nowMs() : time.loggedMs
  }

  /**
   * Synchronizes a starting member's clock: requests the cluster time from its peers until an answer takes at most
   * `answerMsMax`. If this member leads and a majority does not know the time, it uses their wall clocks instead.
   */
  learn(answerMsMax: number, onKnown: () => void): void {
    this.#start = { answerMsMax, onKnown }
    this.#askAgain()
  }

  readonly #askAgain = (): void => {
    const { isLeader, timers } = this.#context
    if (isLeader() && this.#asks >= asksOfLeader && this.adoptWallClocks()) return
    this.#asks += 1
    if (this.#asks > asksUntilProblem) this.#onWaiting()
    this.ask()
    this.#cancel = timers.after(askEveryMs, this.#askAgain)
  }

  /** Takes the cluster time from the wall clocks of a majority. Returns false if more answers are needed. */
  adoptWallClocks(): boolean {
    const { time, clock, clockOffsetMs, identity, voters } = this.#context
    const monotonicMs = clock.monotonicMs()
    const readingsMs = voters().flatMap((voter) =>
      voter === identity().memberId ? clock.nowMs() - monotonicMs : (this.#wallClocks.get(voter) ?? []),
    )
    const majority = findMajorityTime(readingsMs, voters().length)
    if (majority === undefined || (!majority.isConclusive && this.#asks < asksForMissingClocks)) return false
    time.follow(monotonicMs + majority.readingMs - clockOffsetMs(), 0)
    this.#markKnown()
    return true
  }

  #markKnown(): void {
    const start = this.#start
    this.stop()
    this.#isKnown = true
    start?.onKnown()
  }

  /** Discards the clock readings that were collected under the previous leader. */
  noteNewLeader(): void {
    this.#asks = 0
    this.#wallClocks.clear()
  }

  /** Requests the cluster time: a follower asks the leader, and a starting leader asks all other members. */
  ask(): void {
    const { pipeline, clock, link } = this.#context
    if (this.#isSource) return
    link.trySend({ type: 'clock-request', request: { origin: pipeline.origin, askedMs: clock.monotonicMs() } })
  }

  answer({ origin, askedMs }: ClockRequest): ClockResponse {
    const { time, clock } = this.#context
    return this.#isKnown ? { origin, askedMs, timeMs: time.nowMs() } : { origin, askedMs, wallMs: clock.nowMs() }
  }

  hear(member: MemberId, { origin, askedMs, timeMs, wallMs }: ClockResponse): void {
    const { time, clock } = this.#context
    if (origin !== this.#context.pipeline.origin || this.#isSource) return
    if (timeMs === undefined) {
      if (wallMs === undefined) return
      // Network delay makes a reading too low, so the highest one is kept.
      const readingMs = wallMs - clock.monotonicMs()
      this.#wallClocks.set(member, Math.max(readingMs, this.#wallClocks.get(member) ?? readingMs))
      return
    }
    this.#wallClocks.delete(member)
    const tookMs = clock.monotonicMs() - askedMs
    time.follow(timeMs, tookMs)
    if (this.#start !== undefined && tookMs <= this.#start.answerMsMax) this.#markKnown()
  }

  get #isSource(): boolean {
    return this.#isKnown && this.#context.isLeader()
  }

  /** Stops requesting the cluster time from other members. */
  stop(): void {
    this.#start = undefined
    this.#cancel?.()
  }
}
