/**
 * The `alive` messages that members exchange once a second. Waking a thread is most of what an idle member costs, so a
 * report that says nothing new waits for a wake-up that happens anyway. News is passed on at once.
 */
import type { MemberId } from '@cluster/raft'
import type { PeerMessage, StateHashAndSkewReport } from '../transport/peers.ts'
import type { ConsensusThreadDeps } from './context.ts'

type Alive = Extract<PeerMessage, { type: 'alive' }>
type Report = StateHashAndSkewReport & { readonly applied: number }

/** Clocks that differ by less are taken as equal. The cluster time is corrected only beyond 250 ms. */
const clockToleranceMs = 100

export class PeerReportExchange {
  readonly #context: ConsensusThreadDeps
  /** The cluster time minus the monotonic clock. Unknown until the member serves. */
  #offsetMs: number | undefined
  #own: Report | undefined
  /** The members whose report waits for the next heartbeat or its reply. */
  readonly #unsent = new Set<MemberId>()
  /** The latest report of each member. */
  readonly #heard = new Map<MemberId, StateHashAndSkewReport>()
  /** The member whose latest report has confirmed this member's cluster time, and when. */
  #confirmed: { readonly by: MemberId; readonly atMs: number } | undefined

  constructor(context: ConsensusThreadDeps) {
    this.#context = context
  }

  setClusterTime(nowMs: number): void {
    this.#offsetMs = nowMs - this.#context.monotonicMs()
  }

  /** Whether the leader has just shown the same cluster time as this member has, so that asking for it is needless. */
  get isClockConfirmed(): boolean {
    const { raft, monotonicMs } = this.#context
    const confirmed = this.#confirmed
    return confirmed !== undefined && confirmed.by === raft.role.leader && monotonicMs() - confirmed.atMs <= 1500
  }

  /** Sends this member's report. Call it once a second. */
  publish(report: Report, others: readonly MemberId[]): void {
    const { kind, leader } = this.#context.raft.role
    const isNews = report.applied !== this.#own?.applied || !isSameReport(report, this.#own)
    this.#own = report
    for (const to of others) {
      const mayWait = !isNews && (kind === 'leader' || to === leader) && !this.#unsent.has(to)
      if (mayWait) this.#unsent.add(to)
      else this.#send(to)
    }
  }

  /** Call it when a heartbeat or its reply is sent. A waiting report then shares its TLS record. */
  noteHeartbeatTo(member: MemberId): void {
    if (this.#unsent.has(member)) this.#send(member)
  }

  hear({ from, hash, skewMs, timeMs }: Alive): void {
    const { raft, monotonicMs, notify, notifyQuietly } = this.#context
    if (from === raft.role.leader)
      this.#confirmed = isClose(timeMs, this.#timeMs) ? { by: from, atMs: monotonicMs() } : undefined
    const report = { hash, skewMs }
    const pass = isSameReport(report, this.#heard.get(from)) ? notifyQuietly : notify
    this.#heard.set(from, report)
    pass({ type: 'peer-report', from, ...report })
  }

  get #timeMs(): number | undefined {
    return this.#offsetMs === undefined ? undefined : Math.round(this.#context.monotonicMs() + this.#offsetMs)
  }

  #send(to: MemberId): void {
    const { raft, send } = this.#context
    this.#unsent.delete(to)
    const timeMs = raft.role.kind === 'leader' ? this.#timeMs : undefined
    send({ type: 'alive', from: raft.id, to, ...this.#own, timeMs })
  }
}

const isClose = (oneMs: number | undefined, otherMs: number | undefined): boolean =>
  oneMs !== undefined && otherMs !== undefined && Math.abs(oneMs - otherMs) <= clockToleranceMs

const isSameReport = ({ hash, skewMs }: StateHashAndSkewReport, other: StateHashAndSkewReport | undefined): boolean =>
  isClose(skewMs, other?.skewMs) && hash?.index === other?.hash?.index && hash?.value === other?.hash?.value
