/** `/v2/stats/self`, `/leader` and `/store` (docs/rules/etcd-v2.md §3.2). */
import { escapeGoJson, renderGoDuration, renderGoTime } from '@cluster/go-text'
import type { Exchange } from '@cluster/http'
import type { StoreStats } from '@cluster/kv-store/v2'
import { type ByteString, byteStringOf } from '@cluster/prelude'
import { emptyFollowerMetrics, type FollowerMetrics, type ReplicaStatus } from '@cluster/replica/parts'
import { respondJson, respondJsonError, respondMethodNotAllowed } from '../http/plain-answers.ts'
import type { Replica } from '../replica/replica.ts'

export type StatsOptions = {
  readonly replica: Replica
  /** Name of this member. */
  readonly name: ByteString
  /** Minutes by which local time is ahead of UTC at a moment (ms since 1970). */
  readonly utcOffsetMinutes: (timeMs: number) => number
}

export type StatsHandlers = {
  readonly self: (exchange: Exchange) => void
  readonly leader: (exchange: Exchange) => void
  readonly store: (exchange: Exchange) => void
}

export function createStatsHandlers({ replica, name, utcOffsetMinutes }: StatsOptions): StatsHandlers {
  const onGet = (answer: (exchange: Exchange) => void) => (exchange: Exchange) =>
    exchange.method === 'GET' ? answer(exchange) : respondMethodNotAllowed(exchange, 'GET')
  const local = (timeMs: number): string => renderGoTime(timeMs, utcOffsetMinutes(timeMs))
  return {
    self: onGet((exchange) =>
      respondJson(exchange, 200, renderSelf(replica.status, name, replica.nowMs() + replica.clockOffsetMs(), local)),
    ),
    leader: onGet((exchange) => {
      const { status } = replica
      if (!status.isLeader) return respondJsonError(exchange, 403, 'not current leader')
      const followers = replica.members
        .filter((id) => id !== status.memberId)
        .sort()
        .map((id) => `"${id}":${renderFollower(status.followers[id] ?? emptyFollowerMetrics)}`)
      respondJson(exchange, 200, `{"leader":"${status.memberId}","followers":{${followers.join()}}}`)
    }),
    store: onGet((exchange) => respondJson(exchange, 200, renderStore(replica.store.stats))),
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

/** These numbers describe heartbeats, whereas etcd measures appends: docs/compatibility/etcd-v2.md. */
function renderFollower(figures: FollowerMetrics): string {
  return JSON.stringify({
    latency: {
      current: figures.latestMs,
      average: figures.averageMs,
      standardDeviation: figures.deviationMs,
      minimum: figures.minimumMs,
      maximum: figures.maximumMs,
    },
    counts: { fail: figures.missed, success: figures.answered },
  })
}

function renderStore(stats: StoreStats): string {
  return JSON.stringify({
    getsSuccess: stats.getsSuccess,
    getsFail: stats.getsFail,
    setsSuccess: stats.setsSuccess,
    setsFail: stats.setsFail,
    deleteSuccess: stats.deleteSuccess,
    deleteFail: stats.deleteFail,
    updateSuccess: stats.updateSuccess,
    updateFail: stats.updateFail,
    createSuccess: stats.createSuccess,
    createFail: stats.createFail,
    compareAndSwapSuccess: stats.compareAndSwapSuccess,
    compareAndSwapFail: stats.compareAndSwapFail,
    compareAndDeleteSuccess: stats.compareAndDeleteSuccess,
    compareAndDeleteFail: stats.compareAndDeleteFail,
    expireCount: stats.expireCount,
    watchers: stats.watchers,
  })
}
