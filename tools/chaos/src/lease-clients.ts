/**
 * The workload on leases. On each API, one client of each member contends for one lock: a leased key of v2, or a lease
 * of v3 with a fixed ID. The holder renews it for a while, and then abandons it.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { createEtcdApi } from '@cluster/etcd-api'
import { createGrpcClient } from '@cluster/grpc'
import { isClusterError, type Random } from '@cluster/prelude'
import type { Member } from './member.ts'

/** The time for which a client could rely on the lock, on this process's monotonic clock. */
export type Tenure = {
  readonly fromMs: number
  readonly untilMs: number
  /** When a renewal was answered that the lock is gone. */
  readonly lostAtMs?: number | undefined
}

type Answer = 'held' | 'not-held' | 'unknown'
type Lock = { readonly take: () => Promise<Answer>; readonly renew: () => Promise<Answer> }

const ttlSeconds = 4
const ttlMs = 1000 * ttlSeconds
const timeoutMs = 1500
/** An abandoned lock must be taken again within this time, which covers the longest outage of a run. */
const vacantMsMax = 90_000

export function startLeaseClients(members: readonly Member[], random: Random) {
  const tenures = { v2: [] as Tenure[], v3: [] as Tenure[] }
  const stopped = new AbortController()
  const rest = (ms: number): Promise<void> => delay(ms, undefined, { signal: stopped.signal }).catch(() => undefined)

  const contend = async (lock: Lock, record: Tenure[]): Promise<void> => {
    for (; !stopped.signal.aborted; await rest(400 * random.next())) {
      let untilMs = performance.now() + ttlMs
      if ((await lock.take()) !== 'held') continue
      const fromMs = performance.now()
      let lostAtMs: number | undefined
      while (lostAtMs === undefined && !stopped.signal.aborted && random.next() > 0.1) {
        await rest((ttlMs / 2) * random.next())
        const askedMs = performance.now()
        const answer = await lock.renew()
        if (performance.now() > untilMs) break
        if (answer === 'held') untilMs = askedMs + ttlMs
        if (answer === 'not-held') lostAtMs = performance.now()
      }
      record.push({ fromMs, untilMs, lostAtMs })
    }
  }

  const running = Promise.all(
    members.map(async (member) => {
      await using channel = createGrpcClient({ url: 'http://localhost:2379', socketPath: member.socket })
      await Promise.all([contend(v2Lock(member), tenures.v2), contend(v3Lock(createEtcdApi(channel)), tenures.v3)])
    }),
  )
  return {
    tenures,
    stop: async (): Promise<void> => {
      stopped.abort()
      await running
    },
  }
}

function v2Lock(member: Member): Lock {
  let attempt = 0
  const put = async (form: string): Promise<Answer> => {
    const { status } = await member.ask('PUT', '/v2/keys/lock', `${form}&ttl=${ttlSeconds}&lease=true`, timeoutMs)
    return status === 200 || status === 201 ? 'held' : status === 404 || status === 412 ? 'not-held' : 'unknown'
  }
  return {
    take: () => put(`prevExist=false&value=${member.name}-${++attempt}`),
    renew: () => put(`refresh=true&prevValue=${member.name}-${attempt}`),
  }
}

function v3Lock(api: ReturnType<typeof createEtcdApi>): Lock {
  const id = 1n
  const unknown = (error: unknown): Answer => {
    if (!isClusterError(error)) throw error
    return 'unknown'
  }
  const renew = async (): Promise<Answer> => {
    const stream = await api.leaseKeepAlive({ signal: AbortSignal.timeout(timeoutMs) })
    stream.send({ id })
    for await (const { ttl } of stream) return ttl > 0 ? 'held' : 'not-held'
    return 'unknown'
  }
  return {
    take: () => api.leaseGrant({ id, ttl: ttlSeconds }, { timeoutMs }).then((): Answer => 'held', unknown),
    renew: () => renew().catch(unknown),
  }
}

/** Describes each lock that expired while it was renewed in time, had two holders, or stayed vacant until too late. */
export function findLeaseViolations(tenures: readonly Tenure[], endMs: number): readonly string[] {
  const inOrder = tenures.filter(({ fromMs, untilMs }) => fromMs < untilMs).sort((a, b) => a.fromMs - b.fromMs)
  return inOrder.flatMap(({ untilMs, lostAtMs }, at) => {
    const nextMs = inOrder[at + 1]?.fromMs
    const early = (ms: number): string => `${(untilMs - ms).toFixed(0)} ms before the holder's deadline`
    if (lostAtMs !== undefined) return `the lock was gone ${early(lostAtMs)}`
    if (nextMs !== undefined && nextMs < untilMs) return `the lock was taken again ${early(nextMs)}`
    return (nextMs ?? endMs) - untilMs > vacantMsMax ? `the lock has not expired for ${vacantMsMax} ms` : []
  })
}
