/** `kvctl v3` against a store in this process, for what the recorded command lines cannot show. */
import { once } from 'node:events'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, truncateSync } from 'node:fs'
import { connect, createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { memoryIo } from '@cluster/cli'
import { createEtcdApi, type EtcdApi, prefixRangeEnd } from '@cluster/etcd-api'
import { createGrpcClient, GrpcError } from '@cluster/grpc'
import type { ServerTls } from '@cluster/http'
import { openServer, type ServerOptions } from '@cluster/kv-server/internal'
import { systemClock } from '@cluster/prelude'
import { freePort } from '@cluster/testing/support/free-port'
import { selfSigned } from '@cluster/testing/support/self-signed'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { inspectDataDirectory } from '../src/data-directory.ts'
import { followChanges } from '../src/v3/mirror.ts'
import { type RunOptions, run } from './run-kvctl.ts'

async function startStore({ tls, ...options }: Partial<ServerOptions> & { readonly tls?: ServerTls } = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'kvctl-v3-'))
  const address = { kind: 'tcp', host: '127.0.0.1', port: 0 } as const
  const store = await openServer({
    directory: join(folder, 'data'),
    listen: [{ address, tls }],
    threads: 'none',
    segmentSizeBytes: 2 ** 20,
    ...options,
  })
  onTestFinished(async () => {
    await store.close(0)
    rmSync(folder, { recursive: true })
  })
  const [url, api] = [store.listeners[0]?.url ?? '', (await store.v3()).local]
  const env = { ETCDCTL_ENDPOINTS: url, ETCDCTL_COMMAND_TIMEOUT: '60s', ETCDCTL_DIAL_TIMEOUT: '60s' }
  const kvctl = (words: readonly string[], more: RunOptions = {}) =>
    run(['v3', ...words], { ...more, program: 'kvctl', env: { ...env, ...more.env } })
  const keysBelow = async (prefix: string): Promise<readonly string[]> => {
    const key = Buffer.from(prefix)
    const { kvs } = await api.range({ key, rangeEnd: prefixRangeEnd(key), sortTarget: 'CREATE' })
    return kvs.map((kv) => Buffer.from(kv.key).toString())
  }
  return { folder, url, api, kvctl, keysBelow }
}

/** Forwards connections to `url`, and can cut them. */
async function startRelay(url: string) {
  const sockets: Socket[] = []
  const server = createServer((client) => {
    const upstream = connect(Number(new URL(url).port), '127.0.0.1')
    for (const socket of [client, upstream]) sockets.push(socket.on('error', () => undefined))
    client.pipe(upstream).pipe(client)
  })
  const port = await freePort()
  await once(server.listen(port, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  const cut = (): void => {
    for (const socket of sockets.splice(0)) socket.destroy()
  }
  return { url: `http://127.0.0.1:${port}`, cut }
}

describe('lock', () => {
  const holder = { name: Buffer.from('job'), lease: 1n }

  it('waits again with a new lease when its connection breaks', async () => {
    const { folder, url, api, kvctl, keysBelow } = await startStore()
    const relay = await startRelay(url)
    await api.leaseGrant({ id: holder.lease, ttl: 3600 })
    const held = await api.lock(holder)
    const file = join(folder, 'key')
    const program = ['/bin/sh', '-c', 'printf %s "$ETCD_LOCK_KEY" > "$0"', file]
    const waiting = kvctl(['--endpoints', relay.url, 'lock', '--ttl', '3600', 'job', '--', ...program])
    await expect.poll(() => keysBelow('job/')).toHaveLength(2)
    const [own, first] = await keysBelow('job/')

    relay.cut()
    await expect.poll(() => keysBelow('job/')).toEqual([own, expect.not.stringContaining(first ?? '')])
    const [, second] = await keysBelow('job/')
    expect(existsSync(file)).toBe(false)
    await api.unlock(held)
    expect(await waiting).toMatchObject({ exit: 0, stderr: '' })
    expect(readFileSync(file, 'utf8')).toBe(second)
    expect((await api.leaseLeases({})).leases).toEqual([{ id: holder.lease }])
  })

  /** Runs a program under the lock that ends when the test lets it, and notes that. */
  async function startJob(ttl: string) {
    const store = await startStore()
    const [file, interrupt] = [join(store.folder, 'job'), new AbortController()]
    const program = ['/bin/sh', '-c', 'touch "$0"; while [ -e "$0" ]; do sleep 0.02; done; touch "$0.done"', file]
    const ended = store.kvctl(['lock', '--ttl', ttl, 'job', '--', ...program], { signal: interrupt.signal })
    await expect.poll(() => existsSync(file)).toBe(true)
    return { ...store, file, interrupt, ended }
  }

  it('is kept after an interrupt until the program has ended by itself', async () => {
    const { keysBelow, file, interrupt, ended } = await startJob('3600')
    interrupt.abort()
    expect(await keysBelow('job/')).toHaveLength(1)
    rmSync(file)
    expect(await ended).toMatchObject({ exit: 0, stderr: '' })
    expect([existsSync(`${file}.done`), await keysBelow('job/')]).toEqual([true, []])
  })

  it('stops the program when the lease is lost', async () => {
    const { api, ended } = await startJob('3')
    for (const { id } of (await api.leaseLeases({})).leases) await api.leaseRevoke({ id })
    expect(await ended).toMatchObject({ exit: 1, stderr: 'Error: session expired\n' })
  })

  it('gets the lock after a wait that is longer than the TTL of its token', async () => {
    let skippedMs = 0
    const clock = {
      ...systemClock,
      nowMs: () => systemClock.nowMs() + skippedMs,
      monotonicMs: () => systemClock.monotonicMs() + skippedMs,
    }
    const { url, api, kvctl, keysBelow } = await startStore({ clock })
    const root = { name: 'root', password: 'secret' }
    await api.userAdd(root)
    await api.userGrantRole({ user: 'root', role: 'root' })
    await api.authEnable({})
    await api.leaseGrant({ id: holder.lease, ttl: 3600 })
    const held = await api.lock(holder)
    const env = { ETCDCTL_USER: 'root:secret' }
    const waiting = kvctl(['lock', '--ttl', '3600', 'job', '--', '/bin/sh', '-c', 'exit 7'], { env })
    await expect.poll(() => keysBelow('job/')).toHaveLength(2)

    await using client = createGrpcClient({ url })
    const remote = createEtcdApi(client)
    const { token } = await remote.authenticate(root)
    skippedMs = 600_000
    await expect(remote.range({ key: held.key }, { metadata: { token } })).rejects.toThrow('invalid auth token')
    await api.unlock(held)
    expect(await waiting).toMatchObject({ exit: 7 })
    expect(await keysBelow('job/')).toEqual([])
  })
})

it('endpoint health --cluster fails for a member that has never started', async () => {
  // A member advertises the port that it was given, so that must not be 0.
  const listenAt = (port: number) => [{ address: { kind: 'tcp', host: '127.0.0.1', port } as const }]
  const [clientPort, peerPort] = [await freePort(), await freePort()]
  const { api, kvctl } = await startStore({
    listen: listenAt(clientPort),
    peerPort: { listen: listenAt(peerPort) },
    member: { peerUrls: [`http://127.0.0.1:${peerPort}`] },
  })
  expect(await kvctl(['endpoint', 'health', '--cluster'])).toMatchObject({ exit: 0 })
  const { member } = await api.memberAdd({ peerUrls: ['http://127.0.0.1:1'], isLearner: true })
  expect(await kvctl(['endpoint', 'health', '--cluster'])).toMatchObject({
    exit: 1,
    stdout: expect.stringContaining('is healthy'),
    stderr: expect.stringContaining(`member ${member?.id.toString(16)} is unhealthy: it has no client URL`),
  })
})

it('watch names the program and the cause if a value is too large for a variable', async () => {
  const { api, kvctl } = await startStore()
  await api.put({ key: Buffer.from('a'), value: Buffer.alloc(3 * 2 ** 18, 0) })
  const { stderr } = await kvctl(['watch', '--rev', '1', 'a', '--', 'true'])
  expect(stderr).toContain('exec: "true": argument list too long')
})

describe('global flags', () => {
  it('accept an unknown certificate only with --insecure-skip-tls-verify', async () => {
    const { url, kvctl } = await startStore({ tls: selfSigned('localhost') })
    const put = ['put', 'a', '1', '--endpoints', new URL(url).host, '--insecure-transport=false']
    expect(await kvctl([...put, '--command-timeout', '1s'])).toMatchObject({ exit: 1, stdout: '' })
    expect(await kvctl([...put, '--insecure-skip-tls-verify'])).toEqual({ exit: 0, stdout: 'OK\n', stderr: '' })
  })

  it('with --debug, name each call but no password or value', async () => {
    const { url, kvctl } = await startStore()
    const { stderr } = await kvctl(['--debug', '--user', 'root:secret', 'put', 'key', 'value'])
    expect(stderr.replaceAll(`${url} /etcdserverpb.`, '').split('\n')).toEqual([
      'Auth/Authenticate',
      'Auth/Authenticate failed: etcdserver: authentication is not enabled',
      'KV/Put',
      '',
    ])
  })

  it('with --hex, print the IDs of members as text in JSON', async () => {
    const { api, kvctl } = await startStore()
    const id = (await api.status({})).leader.toString(16)
    const { stdout } = await kvctl(['member', 'list', '--hex', '-w', 'json'])
    expect(JSON.parse(stdout)).toMatchObject({ header: { member_id: id }, members: [{ ID: id }] })
  })
})

it('watch takes its key from ETCDCTL_WATCH_KEY', async () => {
  const { kvctl } = await startStore()
  await kvctl(['put', 'b', '1'])
  const env = { ETCDCTL_WATCH_KEY: 'a', ETCDCTL_WATCH_RANGE_END: 'c' }
  // The failing program ends the watch.
  expect((await kvctl(['watch', '--rev', '1', '--', '/bin/sh', '-c', 'exit 1'], { env })).stdout).toBe('PUT\nb\n1\n')
})

describe('text that is not UTF-8', () => {
  it.each<[string, Record<string, string>]>([
    ['put k\uFFFD v', {}],
    ['put k v\uFFFD', {}],
    ['lock k\uFFFD', {}],
    ['make-mirror --prefix k\uFFFD 127.0.0.1:1', {}],
    ['watch', { ETCDCTL_WATCH_KEY: 'k\uFFFD' }],
  ])('is refused in "%s" %j', async (line, env) =>
    expect(await run(['v3', ...line.split(' ')], { program: 'kvctl', env })).toMatchObject({
      exit: 128,
      stderr: expect.stringContaining('not valid UTF-8'),
    }),
  )

  it('is kept by txn, which the refusal names as the remedy', async () => {
    const { api, kvctl } = await startStore()
    await kvctl(['txn'], { stdin: '\nput "key\\xff" v\n\n\n' })
    expect((await api.range({ key: Buffer.from('key\xff', 'latin1') })).kvs).toHaveLength(1)
  })
})

describe('make-mirror', () => {
  const put = (api: EtcdApi, key: string, value = key) => api.put({ key: Buffer.from(key), value: Buffer.from(value) })

  /** Runs `work` while the mirror of `/a/` follows, and then interrupts it. */
  async function mirror(work: (source: EtcdApi, destination: EtcdApi) => Promise<unknown>) {
    const [source, destination] = [await startStore(), await startStore()]
    await put(source.api, '/a/first')
    const interrupt = new AbortController()
    const words = ['make-mirror', '--prefix', '/a/', '--dest-prefix', '/b/', destination.url]
    const ended = source.kvctl(words, { signal: interrupt.signal })
    await expect.poll(() => destination.keysBelow('/b/')).toEqual(['/b/first'])
    await work(source.api, destination.api)
    interrupt.abort()
    return { ...(await ended), keys: await destination.keysBelow('/b/') }
  }

  it('copies every earlier write when it is interrupted, and says that both sides agree', async () => {
    const { exit, stderr, keys } = await mirror(async (source) => {
      await Promise.all(Array.from({ length: 2000 }, (_, at) => put(source, `/a/${at % 1500}`, `${at}`)))
      await source.deleteRange({ key: Buffer.from('/a/first') })
      await source.put({ key: Buffer.from('/a/lock'), lease: (await source.leaseGrant({ ttl: 600 })).id })
      await put(source, '/not-mirrored')
    })
    expect([exit, keys.length]).toEqual([0, 1501])
    expect(stderr).toMatch(/Draining \d+ revisions.*the same 1501 keys at revision 2005\n1 of them have a lease/s)
  })

  it.each([
    ['', '', true, 1],
    ['/a/', '/a/b/', true, 1],
    ['/a/b/', '/a/', true, 1],
    ['/a/', '/b/', true, 0],
    ['', '', false, 0],
  ])('from %j to %j, within one store: %s, exits with %i', async (from, to, isOneStore, exit) => {
    const source = await startStore()
    const destination = isOneStore ? source : await startStore()
    const lease = (await source.api.leaseGrant({ ttl: 600 })).id
    await source.api.put({ key: Buffer.from('/a/b/lock'), lease })
    const words = ['make-mirror', '--prefix', from, '--dest-prefix', to, destination.url]
    const ran = await source.kvctl(words, { signal: AbortSignal.abort() })
    expect(ran.stderr).toContain(exit === 0 ? 'Both sides have the same 1 keys' : 'are the same store')
    expect(ran.exit).toBe(exit)
    expect((await source.api.range({ key: Buffer.from('/a/b/lock') })).kvs).toMatchObject([{ lease }])
    expect((await destination.api.leaseLeases({})).leases).toEqual(isOneStore ? [{ id: lease }] : [])
  })

  it('says so and goes on while the source does not answer', async () => {
    const [source, destination, io] = [await startStore(), await startStore(), memoryIo({})]
    const outage = new GrpcError('grpc/unavailable', 'no leader')
    const range = vi.fn(source.api.range).mockRejectedValueOnce(outage)
    const [prefix, interrupt] = [Buffer.from('/'), new AbortController()]
    const sides = { source: { api: { ...source.api, range }, prefix }, destination: { api: destination.api, prefix } }
    const ended = followChanges({ context: { io, clock: systemClock }, ...sides }, 1, interrupt.signal)
    await put(source.api, '/a')
    interrupt.abort()
    expect([await ended, await destination.keysBelow('/')]).toEqual([2, ['/a']])
    expect(io.written.stderr).toContain('Waiting for the source')
  })

  it.each([
    ['another key', (api: EtcdApi) => put(api, '/b/extra'), 'has 1 more'],
    ['another last key', (api: EtcdApi) => put(api, '/b/last'), 'has 1 more'],
    ['another value', (api: EtcdApi) => put(api, '/b/first'), '1 keys differ'],
    ['no key', (api: EtcdApi) => api.deleteRange({ key: Buffer.from('/b/first') }), '1 keys differ'],
  ])('fails if the destination has %s', async (_, change, message) =>
    expect(await mirror((_, destination) => change(destination))).toMatchObject({
      exit: 1,
      stderr: expect.stringContaining(message),
    }),
  )
})

it('a snapshot is exported for etcd and imported again, and a truncated one leaves nothing', async () => {
  const { folder, api, kvctl } = await startStore()
  await api.put({ key: Buffer.from('a'), lease: (await api.leaseGrant({ ttl: 600 })).id })
  const [saved = '', exported = '', to = ''] = ['saved', 'exported', 'new'].map((name) => join(folder, name))
  await kvctl(['snapshot', 'save', saved])
  expect((await kvctl(['snapshot', 'export', saved, exported])).stdout).toContain('1 keys and 1 leases at revision 2')
  expect([saved, exported].map((file) => statSync(file).mode & 0o777)).toEqual([0o600, 0o600])
  expect((await run(['import', '--snap', exported, '--to', to])).stdout).toContain(
    'v3: 1 keys and 1 leases at revision 2',
  )
  rmSync(to, { recursive: true })
  expect((await run(['import', '--snap', exported])).stderr).toContain('add --to')
  for (const file of [saved, exported]) {
    truncateSync(file, statSync(file).size - 32)
    for (const words of [
      ['restore', file, '--data-dir', to],
      ['export', file, to],
    ])
      expect(await kvctl(['snapshot', ...words])).toMatchObject({ exit: 1, stderr: expect.stringContaining('damaged') })
  }
  expect(readdirSync(folder).sort()).toEqual(['data', 'exported', 'saved'])
})

it.each([
  ['alarm list a', 'alarm list command accepts no arguments'],
  ['lease revoke', 'lease revoke command needs 1 argument'],
  ['watch a b --prefix', '`range_end` and `--prefix` are mutually exclusive'],
  ['get a --keys-only --count-only', '`--keys-only` and `--count-only` cannot be set at the same time, choose one'],
])('"%s" is refused as by etcdctl 3.5', async (line, message) =>
  expect(await run(['v3', ...line.split(' ')], { program: 'kvctl' })).toMatchObject({
    exit: 128,
    stderr: `Error: ${message}\n`,
  }),
)

describe('snapshot restore', () => {
  const cluster = 'a=http://10.0.0.1:2380,b=http://10.0.0.2:2380'

  it('gives two members the same cluster ID only if they restore the same snapshot', async () => {
    const { folder, kvctl } = await startStore()
    const [older, newer] = [join(folder, 'older'), join(folder, 'newer')]
    for (const words of [
      ['snapshot', 'save', older],
      ['put', 'a', '1'],
      ['snapshot', 'save', newer],
    ])
      await kvctl(words)
    const restore = async (file: string, name: string) => {
      const directory = `${file}.${name}`
      await kvctl(['snapshot', 'restore', file, '--data-dir', directory, '--name', name, '--initial-cluster', cluster])
      return inspectDataDirectory(directory).identity?.clusterId
    }
    const id = await restore(older, 'a')
    expect(await restore(older, 'b')).toBe(id)
    expect(await restore(newer, 'b')).not.toBe(id)
  })

  it('starts at a bumped revision, before which the history is compacted', async () => {
    const { folder, kvctl } = await startStore()
    const [file, dir] = [join(folder, 'saved'), join(folder, 'restored')]
    await kvctl(['put', 'a', '1'])
    await kvctl(['snapshot', 'save', file])
    await kvctl(['snapshot', 'restore', file, '--data-dir', dir, '--bump-revision', '1000', '--mark-compacted'])
    const restored = await startStore({ directory: dir })
    expect(await restored.api.range({ key: Buffer.from('a') })).toMatchObject({ header: { revision: 1002 }, count: 1 })
    expect((await restored.kvctl(['get', 'a', '--rev', '2'])).stderr).toContain('has been compacted')
  })

  it.each([[['--bump-revision', '5']], [['--mark-compacted']]])('refuses %j alone', async (flags) => {
    const ran = await run(['v3', 'snapshot', 'restore', 'file', ...flags])
    expect(ran).toMatchObject({ exit: 128, stderr: expect.stringContaining('must be given together') })
  })

  it.each([
    [['--initial-cluster', cluster], `couldn't find local name "default"`],
    [
      ['--initial-cluster', cluster, '--name', 'a', '--initial-advertise-peer-urls', 'http://x:1'],
      'must include a=http://x:1',
    ],
    [['--initial-cluster', 'default=10.0.0.1'], 'missing protocol scheme'],
  ])('refuses %j', async (flags, reason) => {
    const ran = await run(['v3', 'snapshot', 'restore', 'file', ...flags])
    expect(ran).toMatchObject({ exit: 1, stderr: expect.stringContaining(reason) })
  })
})

describe('check perf', () => {
  it('writes below its prefix, reports, and deletes its keys', async () => {
    const { api, kvctl, keysBelow } = await startStore()
    // A minute passes in 600 ms.
    const clock = {
      ...systemClock,
      monotonicMs: () => 100 * systemClock.monotonicMs(),
      sleep: (ms: number, signal?: AbortSignal) => systemClock.sleep(ms / 100, signal),
    }
    const { stdout } = await kvctl(['check', 'perf', '--prefix', 'perf/'], { clock })
    expect(stdout).toMatch(/Throughput .* writes\/s\n.*Slowest .*\n.*Stddev .*\n(PASS|FAIL)\n$/)
    expect((await api.status({})).header?.revision).toBeGreaterThan(2)
    expect(await keysBelow('perf/')).toEqual([])
  })

  it('leaves a prefix alone that has keys', async () => {
    const { kvctl, keysBelow } = await startStore()
    await kvctl(['put', 'perf/mine', '1'])
    expect(await kvctl(['check', 'perf', '--prefix', 'perf/'])).toMatchObject({ exit: 3 })
    expect(await keysBelow('perf/')).toEqual(['perf/mine'])
  })
})
