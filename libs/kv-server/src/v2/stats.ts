/** `/v2/stats/self`, `/leader` and `/store` (docs/rules/etcd-v2.md §3.2). */
import { escapeGoJson, renderGoDuration, renderGoTime } from '@cluster/go-text'
import type { Exchange } from '@cluster/http'
import { type ByteString, byteStringOf } from '@cluster/prelude'
import { emptyFollowerMetrics, type FollowerMetrics, type ReplicaStatus } from '@cluster/replica/internal'
import { respondJson, respondJsonError } from '../http/plain-answers.ts'
import type { Replica } from '../replica/replica.ts'

export type StatsOptions = {
  readonly replica: Replica
  /** Name of this member. */
  readonly name: ByteString
  /** Minutes by which local time is ahead of UTC at a moment (ms since 1970). */
  readonly utcOffsetMinutes: (timeMs: number) => number
}

export function createStatsHandlers({ replica, name, utcOffsetMinutes }: StatsOptions) {
  const local = (timeMs: number): string => renderGoTime(timeMs, utcOffsetMinutes(timeMs))
  return {
    self: (exchange: Exchange) =>
      respondJson(exchange, 200, renderSelf(replica.status, name, replica.nowMs() + replica.clockOffsetMs(), local)),
    leader: (exchange: Exchange) => {
      const { status } = replica
      if (!status.isLeader) return respondJsonError(exchange, 403, 'not current leader')
      const followers = replica.members
        .filter((id) => id !== status.memberId)
        .sort()
        .map((id) => `"${id}":${renderFollower(status.followers[id] ?? emptyFollowerMetrics)}`)
      respondJson(exchange, 200, `{"leader":"${status.memberId}","followers":{${followers.join()}}}`)
    },
    // The store's counters have etcd's names, in etcd's order.
    store: (exchange: Exchange) => respondJson(exchange, 200, JSON.stringify(replica.store.stats)),
  }
}

function renderSelf(status: ReplicaStatus, name: string, nowMs: number, local: (timeMs: number) => string): string {
  const { memberId, leaderId = '', leaderSinceMs, startedMs, isLeader } = status
  const leaderInfo =
    `{"leader":"${leaderId}","uptime":"${byteStringOf(renderGoDuration(Math.max(0, nowMs - leaderSinceMs)))}",` +
    `"startTime":"${local(leaderSinceMs)}"}`
  return (
    `{"name":"${escapeGoJson(name)}","id":"${memberId}","state":"State${isLeader ? 'Leader' : 'Follower'}",` +
    `"startTime":"${local(startedMs)}","leaderInfo":${leaderInfo},` +
    // Append requests are not counted. Rates of 0 are omitted.
    '"recvAppendRequestCnt":0,"sendAppendRequestCnt":0}'
  )
}

/** Renders a follower's latency and counts. They measure heartbeats, not appends: docs/compatibility/etcd-v2.md. */
function renderFollower(metrics: FollowerMetrics): string {
  return JSON.stringify({
    latency: {
      current: metrics.latestMs,
      average: metrics.averageMs,
      standardDeviation: metrics.deviationMs,
      minimum: metrics.minimumMs,
      maximum: metrics.maximumMs,
    },
    counts: { fail: metrics.missed, success: metrics.answered },
  })
}
