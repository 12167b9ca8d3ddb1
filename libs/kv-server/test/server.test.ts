import { execFile } from 'node:child_process'
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { createHttpClient, type HttpHeaders, readText } from '@cluster/http'
import { type Meter, type Result, silentMeter } from '@cluster/prelude'
import { type BuiltEntries, buildEntries } from '@cluster/testing/support/build-entries'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { createV3AuthReader } from '../src/auth/v3-state.ts'
import { openServer, type Server, type ServerOptions } from '../src/server.ts'

let built: BuiltEntries
let directory: string
let stores = 0
beforeAll(async () => {
  built = await buildEntries(import.meta.url, { worker: '../src/worker.ts' })
  directory = await mkdtemp(join(tmpdir(), 'kv-server-test-'))
})
afterAll(async () => {
  await built[Symbol.asyncDispose]()
  await rm(directory, { recursive: true, force: true })
})

const newDirectory = (): string => {
  stores += 1
  return join(directory, `store-${stores}`)
}
const loopback = { kind: 'tcp', host: '127.0.0.1', port: 0 } as const
const open = (at: string, options: Partial<ServerOptions> = {}): Promise<Server> =>
  openServer({
    directory: at,
    listen: [{ address: loopback }],
    workerFile: built.file('worker'),
    segmentSizeBytes: 65_536,
    ...options,
  })
const value = <T>(result: Result<T, unknown>): T => {
  if (!result.ok) throw new Error('refused')
  return result.value
}

describe.each(['workers', 'none'] as const)('a server with threads: %s', (threads) => {
  it('stands at index 3 when it first listens, and one further after a restart', async () => {
    const at = newDirectory()
    for (const index of [3, 4, 5]) {
      await using server = await open(at, { threads })
      expect(server.replica.store.index).toBe(index)
      const answer = await fetch(`${server.listeners[0]?.url}/v2/keys/`)
      expect([answer.status, answer.headers.get('x-etcd-index')]).toEqual([200, String(index)])
    }
  })

  it('is a member with the ids of its peer URLs, for ever', async () => {
    const at = newDirectory()
    const ids = { memberId: 'ce2a822cea30bfca', clusterId: '7e27652122e8b2ae' }
    for (const options of [{ threads: 'none' }, { threads, member: { peerUrls: ['http://10.0.0.1:2380'] } }] as const) {
      await using server = await open(at, options)
      expect(server.replica.status).toMatchObject({ ...ids, leaderId: ids.memberId, isLeader: true })
    }
  })

  it('keeps what it has acknowledged, values of every size, in a new term', async () => {
    const at = newDirectory()
    const large = 'x'.repeat(9_000_000)
    const options = { threads, segmentSizeBytes: 10 * 2 ** 20 }
    let revision = 0
    let term = 0
    {
      await using server = await open(at, options)
      const { kv } = server
      await Promise.all(Array.from({ length: 500 }, (_, count) => kv.put(`/many/${count}`, `value ${count}`)))
      await Promise.all([kv.put('/small', 'a'), kv.put('/large', large), kv.put('/after', 'b')])
      revision = value(await kv.put('/umlaut', 'Grüße'))
      term = server.replica.appliedTerm
    }
    await using server = await open(at, options)
    const { kv } = server
    expect((await kv.range('/many')).entries.length).toBe(500)
    expect((await kv.get('/large'))?.value.length).toBe(large.length)
    expect(await kv.get('/umlaut')).toEqual({ key: '/umlaut', value: 'Grüße', revision })
    expect(server.replica.appliedTerm).toBe(term + 1)
  })

  it('goes on from a snapshot and the entries after it', async () => {
    const at = newDirectory()
    {
      await using server = await open(at, { threads, snapshots: { entriesKept: 0 } })
      await server.kv.put('/before', '1', { ttlSeconds: 1000 })
      await server.snapshot()
      await server.kv.put('/after', '2')
    }
    await using server = await open(at, { threads })
    expect((await server.kv.range('/')).entries.map(({ key, value: found }) => [key, found])).toEqual([
      ['/after', '2'],
      ['/before', '1'],
    ])
    expect((await server.kv.get('/before'))?.ttlSeconds).toBeGreaterThan(900)
  })

  it('refuses a directory that is in use', async () => {
    const at = newDirectory()
    await using _server = await open(at, { threads })
    await expect(open(at, { threads })).rejects.toMatchObject({ code: 'wal/in-use' })
  })
})

it('goes on when the process can open no more files', async () => {
  await using program = await buildEntries(import.meta.url, { program: './no-descriptors.ts' })
  const limited = ['-c', 'ulimit -n 60 && exec "$@"', 'sh', process.execPath, program.file('program'), newDirectory()]
  const { stdout } = await promisify(execFile)('sh', limited)
  expect(stdout).toBe('index 103\n')
})

describe('a store that is served on loopback', () => {
  const access = { hosts: ['store.lab'], settings: { hosts: '--host-whitelist', origins: '--cors' } }
  const member = { clientUrls: ['http://core1.lab:2379'] }
  const corsOrigins = ['https://ui.example']
  let server: Server
  beforeAll(async () => {
    server = await open(newDirectory(), { threads: 'none', access, member, corsOrigins })
  })
  afterAll(() => server.close(1000))

  it.each<[what: string, fields: HttpHeaders, status: number]>([
    ['not under a name made to point there', [['Host', 'evil.example:2379']], 403],
    ['not for a form of another site', [['Origin', 'https://evil.example']], 403],
    ['under a name that was given', [['Host', 'store.lab:2379']], 201],
    ['under the name that it publishes', [['Host', 'core1.lab:2379']], 201],
    ['for a page whose origin is listed', [['Origin', 'https://ui.example']], 201],
  ])('writes %s', async (what, headers, status) => {
    const key = `/${what.replaceAll(' ', '-')}`
    await using client = createHttpClient()
    const url = `${server.listeners[0]?.url}/v2/keys${key}`
    const answer = await client.fetch({ url, method: 'POST', headers, body: 'value=x' })
    const text = await readText(answer.body)
    expect([answer.status, text.includes('--')]).toEqual([status, status === 403])
    expect(await server.kv.range(key)).toMatchObject({ entries: { length: status === 403 ? 0 : 1 } })
  })
})

it('refuses to start threads without a worker, and says what to do', async () => {
  const failing = open(newDirectory(), { workerFile: '/nowhere/worker.js' })
  await expect(failing).rejects.toMatchObject({ code: 'kv-server/no-worker' })
})

describe('the options of a server', () => {
  const oneThread = { threads: 'none' } as const

  it('set the limits of v3, and the number of snapshots', async () => {
    const at = newDirectory()
    const v3 = { txnOperationsMax: 1, requestBytesMax: 100 }
    await using server = await open(at, { ...oneThread, v3, snapshots: { keep: 2 } })
    const { local } = await server.v3()
    const success = ['a', 'b'].map((key) => ({ requestPut: { key: Buffer.from(key) } }))
    await expect(local.txn({ success })).rejects.toThrow('too many operations')
    await expect(local.put({ key: Buffer.alloc(101) })).rejects.toThrow('request is too large')
    for (const key of 'abc') {
      await local.put({ key: Buffer.from(key) })
      await server.snapshot()
    }
    expect(await readdir(join(at, 'snapshots'))).toHaveLength(2)
  })

  it("reset the password of v3's root, who keeps the role", async () => {
    const at = newDirectory()
    {
      await using before = await open(at, oneThread)
      const { local } = await before.v3()
      await local.userAdd({ name: 'root', options: { noPassword: true } })
      await local.userGrantRole({ user: 'root', role: 'root' })
    }
    await using server = await open(at, { ...oneThread, newRootPassword: 'new' })
    const { users } = createV3AuthReader(server.replica.store)()
    expect(users.get('root')).toEqual({ hash: expect.stringMatching(/^\$2/), roles: ['root'] })
  })

  /** Expects the status of each request, such as `GET /version`. */
  async function expectStatuses(listener: { url: string } | undefined, expected: Readonly<Record<string, number>>) {
    const found: Record<string, number> = {}
    for (const line of Object.keys(expected)) {
      const [method = '', path, body = null] = line.split(' ')
      const answer = await fetch(`${listener?.url}${path}`, { method, body })
      await answer.arrayBuffer()
      found[line] = answer.status
    }
    expect(found).toEqual(expected)
  }
  const [v3Range, v3Put] = ['POST /v3/kv/range {"key":"YQ=="}', 'POST /v3/kv/put {"key":"YQ=="}']

  it('turn off the v2 API, and the gateway', async () => {
    await using withoutV2 = await open(newDirectory(), { ...oneThread, servesV2: false })
    const v2 = ['PUT /v2/keys/a', 'GET /v2/keys', 'GET /v2/members', 'GET /v2/auth/users', 'GET /v2/stats/self']
    await expectStatuses(withoutV2.listeners[0], {
      ...Object.fromEntries(v2.map((line) => [line, 404])),
      [v3Range]: 200,
    })
    await using withoutGateway = await open(newDirectory(), { ...oneThread, servesGateway: false })
    await expectStatuses(withoutGateway.listeners[0], { 'PUT /v2/keys/a': 201, [v3Range]: 404 })
  })

  it('serve only metrics and probes at an address for metrics, and no HTTP at one for gRPC', async () => {
    const addresses = { listen: [{ address: loopback, only: 'grpc' } as const], listenMetrics: [{ address: loopback }] }
    await using server = await open(newDirectory(), { ...oneThread, ...addresses })
    const others = [
      'GET /v2/keys',
      'PUT /v2/keys/health',
      'GET /v2/keys?/metrics',
      'GET /status',
      'GET /debug/vars',
      v3Range,
    ]
    for (const listener of server.listeners)
      await expectStatuses(listener, Object.fromEntries(others.map((line) => [line, 404])))
    await expectStatuses(server.listeners[1], {
      'GET /metrics': 200,
      'GET /livez': 200,
      'GET /readyz?verbose': 200,
      'GET /health?serializable=true': 200,
    })
  })

  it('set the quota of both APIs, at which reads and deletes still work', async () => {
    await using server = await open(newDirectory(), { ...oneThread, v3: { quotaBytes: 1 } })
    const v3Delete = 'POST /v3/kv/deleterange {"key":"YQ=="}'
    await expectStatuses(server.listeners[0], { 'PUT /v2/keys/a': 500, [v3Put]: 429, [v3Range]: 200, [v3Delete]: 200 })
  })

  it('report a quota that v2 has used up in every health check, until a key is deleted', async () => {
    const failures: unknown[] = []
    const meter: Meter = {
      ...silentMeter,
      counter: (name, ...rest) =>
        name === 'kv_proposals_failed_total'
          ? { add: (...added: unknown[]) => void failures.push(added) }
          : silentMeter.counter(name, ...rest),
    }
    await using server = await open(newDirectory(), { ...oneThread, meter, v3: { quotaBytes: 20_000 } })
    const { kv, listeners, replica } = server
    const { local } = await server.v3()
    const problemsOf = async () => (await fetch(`${listeners[0]?.url}/status`)).text()
    await expect(kv.put('/large', 'x'.repeat(30_000))).rejects.toThrow('quota')
    expect(failures.flat()).toContainEqual({ reason: 'no-space' })
    await expectStatuses(listeners[0], { 'GET /health': 200 })

    const fill = async () => {
      for (let count = 0; count < 1000; count++) await kv.put(`/full/${count}`, 'x'.repeat(200))
    }
    await expect(fill()).rejects.toThrow('quota')
    await expectStatuses(listeners[0], { 'GET /health': 503, 'GET /health?exclude=NOSPACE': 200 })
    expect((await local.status({})).errors).toEqual(['etcdserver: mvcc: database space exceeded'])
    await expect.poll(problemsOf, { timeout: 30_000 }).toContain('the store has used up its quota, or nearly')

    await expectStatuses(listeners[0], { 'DELETE /v2/keys/full?recursive=true': 200, 'GET /health': 200 })
    await expectStatuses(listeners[0], { 'PUT /v2/keys/a': 201 })
    expect((await local.status({})).errors).toEqual([])
    await local.alarm({ action: 'ACTIVATE', alarm: 'NOSPACE' })
    await expect
      .poll(() => replica.status.problems.filter((text) => text.includes('quota')), { timeout: 30_000 })
      .toEqual([expect.stringContaining('the NOSPACE alarm is active')])
  })

  it.each([
    [undefined, 401, 401],
    [true, 201, 200],
  ])(
    'with allowsAnonymousV2Writes %s, answer a write with %i while only v3 has passwords',
    async (allowsAnonymousV2Writes, key, discovery) => {
      await using server = await open(newDirectory(), { ...oneThread, allowsAnonymousV2Writes })
      const { local } = await server.v3()
      await local.userAdd({ name: 'root', options: { noPassword: true } })
      await local.userGrantRole({ user: 'root', role: 'root' })
      await local.authEnable({})
      await expectStatuses(server.listeners[0], {
        'GET /v2/keys': 200,
        'PUT /v2/keys/a': key,
        'POST /new': discovery,
        'POST /clock/reset': 401,
        'PUT /v2/auth/users/root {"user":"root","password":"mine"}': 401,
        'DELETE /v2/members/1': 401,
      })
    },
  )

  it("reset the password of v2's root, and leave guests only the paths that need no password", async () => {
    const at = newDirectory()
    {
      await using before = await open(at, oneThread)
      await expectStatuses(before.listeners[0], {
        'PUT /v2/auth/users/root {"user":"root","password":"lost"}': 201,
        'PUT /v2/auth/roles/guest {"role":"guest"}': 201,
        'PUT /v2/auth/enable': 200,
      })
    }
    await using server = await open(at, { ...oneThread, newRootPassword: 'new' })
    const free = [
      '/version',
      '/metrics',
      '/livez',
      '/readyz',
      '/status',
      '/v2/stats/self',
      '/v2/machines',
      '/debug/vars',
      '/v2/members',
    ]
    const closed = [
      'GET /v2/keys',
      'PUT /v2/keys/a',
      'POST /new',
      'POST /clock/reset',
      'GET /v2/auth/users',
      'GET /v2/auth/roles',
      'DELETE /v2/auth/enable',
    ]
    await expectStatuses(
      server.listeners[0],
      Object.fromEntries([...free.map((path) => [`GET ${path}`, 200]), ...closed.map((line) => [line, 401])]),
    )
    const headers = { Authorization: `Basic ${btoa('root:new')}` }
    expect((await fetch(`${server.listeners[0]?.url}/v2/auth/users`, { headers })).status).toBe(200)
  })

  it('leave v3 closed while only v2 has authentication', async () => {
    await using server = await open(newDirectory(), oneThread)
    const statusOf = async (method: string, path: string, body = ''): Promise<number> =>
      (await fetch(`${server.listeners[0]?.url}${path}`, { method, body })).status
    expect(await statusOf('POST', '/v3/kv/range', '{"key":"YQ=="}')).toBe(200)
    await statusOf('PUT', '/v2/auth/users/root', '{"user":"root","password":"secret"}')
    await statusOf('PUT', '/v2/auth/enable')
    expect(await statusOf('POST', '/v3/kv/range', '{"key":"YQ=="}')).toBe(403)
  })
})
