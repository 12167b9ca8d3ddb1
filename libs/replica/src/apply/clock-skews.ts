import type { MemberId } from '@cluster/raft'
import { findMajorityTime } from '../majority-clock.ts'
import type { ApplyThreadDeps } from './context.ts'

const reportAgeMsMax = 5000

export class ClockSkewTracker {
  readonly #context: ApplyThreadDeps
  readonly #reports = new Map<MemberId, { readonly skewMs: number; readonly atMs: number }>()

  constructor(context: ApplyThreadDeps) {
    this.#context = context
  }

  /** This member's wall clock minus the cluster time. */
  get ownMs(): number {
    return this.#context.clock.nowMs() - this.#context.time.nowMs()
  }

  /** The majority's wall clock minus the cluster time. Undefined if too few voters report, or their clocks disagree. */
  get majorityMs(): number | undefined {
    const { clock, identity, voters } = this.#context
    const skewsMs = voters().flatMap((voter) => {
      if (voter === identity().memberId) return [this.ownMs]
      const report = this.#reports.get(voter)
      return report !== undefined && clock.monotonicMs() - report.atMs <= reportAgeMsMax ? [report.skewMs] : []
    })
    const majority = findMajorityTime(skewsMs, voters().length)
    return majority?.isConclusive ? majority.readingMs : undefined
  }

  noteReport(member: MemberId, skewMs: number): void {
    this.#reports.set(member, { skewMs, atMs: this.#context.clock.monotonicMs() })
  }
}
