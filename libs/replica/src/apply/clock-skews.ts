/**
 * Tracks how far each voter's wall clock is from the members' shared clock (cluster time). Members report it once a
 * second.
 */
import type { Clock } from '@cluster/prelude'
import type { MemberId } from '@cluster/raft'
import { majorityClock } from '../majority-clock.ts'

export type ClockSkewsOptions = {
  readonly clock: Pick<Clock, 'nowMs' | 'monotonicMs'>
  /** The cluster time: the clock that all members share, in ms since 1970. */
  readonly nowMs: () => number
  readonly self: () => MemberId
  readonly voters: () => readonly MemberId[]
}

const reportAgeMsMax = 5000

export class ClockSkews {
  readonly #options: ClockSkewsOptions
  readonly #reports = new Map<MemberId, { readonly skewMs: number; readonly atMs: number }>()

  constructor(options: ClockSkewsOptions) {
    this.#options = options
  }

  /** This member's wall clock minus the cluster time. */
  get ownMs(): number {
    return this.#options.clock.nowMs() - this.#options.nowMs()
  }

  /** The majority's wall clock minus the cluster time. Undefined if too few voters report, or their clocks disagree. */
  get majorityMs(): number | undefined {
    const { clock, self, voters } = this.#options
    const skewsMs = voters().flatMap((voter) => {
      if (voter === self()) return [this.ownMs]
      const report = this.#reports.get(voter)
      return report !== undefined && clock.monotonicMs() - report.atMs <= reportAgeMsMax ? [report.skewMs] : []
    })
    const majority = majorityClock(skewsMs, voters().length)
    return majority?.isConclusive ? majority.readingMs : undefined
  }

  noteReport(member: MemberId, skewMs: number): void {
    this.#reports.set(member, { skewMs, atMs: this.#options.clock.monotonicMs() })
  }
}
