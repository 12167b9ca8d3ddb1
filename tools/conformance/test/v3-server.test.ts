/** The built kvd over gRPC: hostile clients, changes of membership, and the flags of etcd 3. */
import { readFileSync } from 'node:fs'
import { connect } from 'node:http2'
import { join } from 'node:path'
import { etcdMethods } from '@cluster/etcd-api'
import { freePort } from '@cluster/testing/support/free-port'
import { sampleSize } from '@cluster/testing/support/sample-size'
import { describe, expect, it, onTestFinished } from 'vitest'
import { waitUntil } from '../src/other-programs.ts'
import { startServer } from '../src/server-process.ts'
import { kvd, startV3Store } from './v3-store.ts'

const timeout = 300_000
const key = Buffer.from('key')

async function metricOf(url: string | undefined, name: string): Promise<number> {
  const lines = (await (await fetch(`${url}/metrics`)).text()).split('\n')
  return Number(lines.find((line) => line.startsWith(`${name} `))?.slice(name.length))
}

const peakMemoryMiB = (pid: number | undefined): number =>
  Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1024

/** Returns a function that starts a call on one connection, whose responses are never read. */
function connectWithoutReading(url: string | undefined): (path: string, messages: readonly Buffer[]) => void {
  const session = connect(url ?? '').on('error', () => undefined)
  onTestFinished(() => session.destroy())
  return (path, messages) => {
    const stream = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc' })
    const frames = messages.flatMap((message) => {
      const prefix = Buffer.alloc(5)
      prefix.writeUInt32BE(message.length, 1)
      return [prefix, message]
    })
    stream
      .on('error', () => undefined)
      .pause()
      .end(Buffer.concat(frames))
  }
}

describe('bad input', { timeout }, () => {
  it('thousands of watchers on one stream all get their events, and other clients are served meanwhile', async () => {
    // At least 9 MB of events, which is twice the flow-control window of the connection.
    const watcherCount = Math.max(3000, sampleSize(10_000))
    await using store = await startV3Store(1)
    const [watching, other] = [store.connect(), store.connect()]
    const stream = await watching.watch()
    for (let index = 0; index < watcherCount; index += 1) stream.send({ createRequest: { key } })
    const counts = new Map<bigint, number>()
    let [eventCount, eventsWhenServed] = [0, Number.NaN]
    for await (const { watchId, created, events } of stream) {
      counts.set(watchId, (counts.get(watchId) ?? 0) + events.length)
      eventCount += events.length
      if (created && counts.size === watcherCount) {
        for (let index = 0; index < 3; index += 1) await other.put({ key, value: Buffer.alloc(1000) })
        await other.range({ key })
        eventsWhenServed = eventCount
      }
      if (eventCount === 3 * watcherCount) break
    }
    expect([eventsWhenServed, counts.size, new Set(counts.values())]).toEqual([0, watcherCount, new Set([3])])
    await waitUntil('the watchers are freed', [], async () => (await metricOf(store.urls[0], 'kv_mvcc_watchers')) === 0)
  })

  it('a client that never reads its watches or its large ranges costs bounded memory', async () => {
    await using store = await startV3Store(1)
    const [api, url, pid] = [store.connect(), store.urls[0], store.members[0]?.pid]
    const all = { key: Buffer.of(0), rangeEnd: Buffer.of(0) }
    const call = connectWithoutReading(url)
    const create = etcdMethods.watch.request.encode({ createRequest: { ...all, prevKv: true } })
    call(etcdMethods.watch.path, Array(1000).fill(create))
    await waitUntil('the watchers exist', [], async () => (await metricOf(url, 'kv_mvcc_watchers')) === 1000)
    // 10 MB of keys: 10 GB of events, and 5 GB of ranges.
    for (let batch = 0; batch < 100; batch += 1) {
      const puts = Array.from({ length: 100 }, (_, index) => ({
        key: Buffer.from(`${batch}/${index}`),
        value: Buffer.alloc(1000),
      }))
      await api.txn({ success: puts.map((requestPut) => ({ requestPut })) })
    }
    const callAgain = connectWithoutReading(url)
    for (let index = 0; index < 500; index += 1)
      callAgain(etcdMethods.range.path, [etcdMethods.range.request.encode(all)])
    const started = 'grpc_server_started_total{grpc_method="Range",grpc_service="etcdserverpb.KV",grpc_type="unary"}'
    await waitUntil('ranges have begun', [], async () => (await metricOf(url, started)) > 0)
    // This one waits behind the large ranges that have begun.
    expect((await api.range({ ...all, keysOnly: true })).kvs).toHaveLength(10_000)
    await api.put({ key })
    expect(peakMemoryMiB(pid)).toBeLessThan(800)
  })
})

describe('several members', { timeout }, () => {
  it('a learner stays one until it is promoted, can then be given the leadership, and be removed', async () => {
    await using store = await startV3Store(1)
    const [api, first] = [store.connect(), store.members[0]]
    await api.put({ key, value: key })
    const peerUrl = `http://127.0.0.1:${await freePort()}`
    const id = (await api.memberAdd({ peerUrls: [peerUrl], isLearner: true })).member?.id
    await expect(api.memberPromote({ id })).rejects.toThrow('in sync with leader')
    await using learner = await startServer({
      command: kvd,
      folder: join(store.folder, 'n1'),
      cluster: { peerUrls: [first?.peerUrl ?? '', peerUrl], at: 1 },
      flags: ['--initial-cluster-state', 'existing', '--election-timeout', '3000'],
    })
    const joined = store.connect(learner.clientUrl)
    expect((await joined.range({ key, serializable: true })).kvs).toMatchObject([{ value: key }])
    // The leader would promote any other learner at its next heartbeat.
    const heartbeats = async (): Promise<number> =>
      Number(/"success":(\d+)/.exec(await (await fetch(`${first?.clientUrl}/v2/stats/leader`)).text())?.[1])
    const before = (await heartbeats()) || 0
    await waitUntil('heartbeats were answered', [], async () => (await heartbeats()) > before + 10)
    expect((await joined.status({})).isLearner).toBe(true)
    await expect(joined.put({ key })).rejects.toThrow('rpc not supported for learner')
    await expect(api.moveLeader({ targetId: id })).rejects.toThrow('bad leader transferee')

    const { members, header } = await api.memberPromote({ id })
    expect(members.map(({ isLearner }) => isLearner)).toEqual([false, false])
    await joined.range({ key })
    await joined.put({ key })
    await expect(joined.moveLeader({ targetId: id })).rejects.toThrow('not leader')
    await api.moveLeader({ targetId: id })
    expect((await api.status({})).leader).toBe(id)
    expect(await metricOf(first?.clientUrl, 'etcd_server_leader_changes_seen_total')).toBeGreaterThan(0)
    expect((await joined.memberRemove({ id: header?.memberId })).members).toMatchObject([{ id }])
    await joined.put({ key })
  })

  it('a member without a majority serves serializable reads, is live but not ready, and ends watches that need a leader', async () => {
    await using store = await startV3Store(2)
    const [api, url] = [store.connect(), store.urls[0]]
    await api.put({ key })
    const stream = await api.watch({ metadata: { hasleader: 'true' } })
    stream.send({ createRequest: { key } })
    const responses = stream[Symbol.asyncIterator]()
    await responses.next()
    await store.members[1]?.stop('SIGKILL')
    await expect(responses.next()).rejects.toThrow('etcdserver: no leader')
    expect((await api.range({ key, serializable: true })).count).toBe(1)
    expect((await api.status({})).errors).toEqual(['etcdserver: no leader'])
    const statuses = ['/livez', '/readyz', '/health', '/health?serializable=true'].map(
      async (path) => (await fetch(url + path)).status,
    )
    expect(await Promise.all(statuses)).toEqual([200, 503, 503, 200])
    expect(await metricOf(url, 'etcd_server_has_leader')).toBe(0)
  })
})

it('compacts by itself, and serves only metrics and probes at the metrics URL', { timeout }, async () => {
  const metricsUrl = `http://127.0.0.1:${await freePort()}`
  await using store = await startV3Store(1, [
    '--auto-compaction-retention=1s',
    `--listen-metrics-urls=${metricsUrl}`,
    '--quota-backend-bytes=123456789',
  ])
  const api = store.connect()
  for (let index = 0; index < 3; index += 1) await api.put({ key })
  await waitUntil(
    'the history is compacted',
    [],
    async () => (await metricOf(metricsUrl, 'etcd_debugging_mvcc_compact_revision')) === 4,
  )
  await expect(api.range({ key, revision: 3 })).rejects.toThrow('has been compacted')

  const handled = (code: string, method: string): string =>
    `grpc_server_handled_total{grpc_code="${code}",grpc_method="${method}",grpc_service="etcdserverpb.KV",grpc_type="unary"}`
  const names = [
    handled('OK', 'Put'),
    handled('OutOfRange', 'Range'),
    'etcd_server_quota_backend_bytes',
    'etcd_server_is_leader',
    'kv_mvcc_keys',
  ]
  expect(await Promise.all(names.map((name) => metricOf(metricsUrl, name)))).toEqual([3, 1, 123_456_789, 1, 1])
  expect(await metricOf(metricsUrl, 'etcd_disk_wal_fsync_duration_seconds_count')).toBeGreaterThan(0)

  const get = async (path: string) => {
    const response = await fetch(metricsUrl + path)
    return `${response.status} ${await response.text()}`
  }
  expect(await get('/v2/keys')).toBe('404 404 page not found\n')
  expect(await get('/readyz?verbose')).toBe(
    '200 [+]data_corruption ok\n[+]serializable_read ok\n[+]linearizable_read ok\nok\n',
  )
  await api.alarm({ action: 'ACTIVATE', memberId: 1n, alarm: 'CORRUPT' })
  expect(await get('/readyz/data_corruption')).toBe('503 [-]data_corruption failed: alarm activated: CORRUPT\n\n')
  expect(await get('/health')).toContain('ALARM CORRUPT')
  for (const path of ['/livez', '/readyz?exclude=data_corruption']) expect(await get(path)).toBe('200 ok\n')
  expect(await get('/health?exclude=CORRUPT')).toMatch(/^200/)
})
