/** How quickly and how often each follower answers the heartbeats of this leader. */
import type { MemberId } from '@cluster/raft'

/** One follower's heartbeat statistics under this leadership. Times are round trips, and 0 before the first answer. */
export type FollowerMetrics = Readonly<typeof emptyFollowerMetrics>

type Follower = { metrics: FollowerMetrics; waiting: { readonly round: number; readonly sentMs: number }[] }

export const emptyFollowerMetrics = {
  answered: 0,
  /** Heartbeats that the follower skipped, or did not answer within an election timeout. */
  missed: 0,
  latestMs: 0,
  averageMs: 0,
  deviationMs: 0,
  minimumMs: 0,
  maximumMs: 0,
}

export class HeartbeatMetrics {
  readonly #followers = new Map<MemberId, Follower>()
  readonly #timeoutMs: number

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs
  }

  get all(): Readonly<Record<MemberId, FollowerMetrics>> {
    return Object.fromEntries([...this.#followers].map(([member, { metrics }]) => [member, metrics]))
  }

  noteSent(member: MemberId, round: number, nowMs: number): void {
    const follower = this.#followers.get(member) ?? { metrics: emptyFollowerMetrics, waiting: [] }
    this.#followers.set(member, follower)
    follower.waiting.push({ round, sentMs: nowMs })
    const expiredCount = follower.waiting.findIndex(({ sentMs }) => nowMs - sentMs < this.#timeoutMs)
    miss(follower, expiredCount)
  }

  noteAnswer(member: MemberId, round: number, nowMs: number): void {
    const follower = this.#followers.get(member)
    const at = follower?.waiting.findIndex((one) => one.round === round) ?? -1
    if (follower === undefined || at === -1) return
    miss(follower, at)
    follower.metrics = withAnswer(follower.metrics, nowMs - (follower.waiting.shift()?.sentMs ?? nowMs))
  }
}

function miss(follower: Follower, count: number): void {
  follower.waiting.splice(0, count)
  follower.metrics = { ...follower.metrics, missed: follower.metrics.missed + count }
}

/** Average and deviation by Welford's method. */
function withAnswer(before: FollowerMetrics, latestMs: number): FollowerMetrics {
  const answered = before.answered + 1
  const averageMs = before.averageMs + (latestMs - before.averageMs) / answered
  const squares = before.deviationMs ** 2 * before.answered + (latestMs - before.averageMs) * (latestMs - averageMs)
  return {
    answered,
    missed: before.missed,
    latestMs,
    averageMs,
    deviationMs: Math.sqrt(squares / answered),
    minimumMs: answered === 1 ? latestMs : Math.min(before.minimumMs, latestMs),
    maximumMs: Math.max(before.maximumMs, latestMs),
  }
}
