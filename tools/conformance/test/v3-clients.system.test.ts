/** Unmodified clients of the v3 API on kvd. */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, chownSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { freePort } from '@cluster/testing/support/free-port'
import { expect, it } from 'vitest'
import { missingPrograms, startOtherProgram, waitUntil } from '../src/other-programs.ts'
import { startV3Store } from './v3-store.ts'

const timeout = 600_000

const hasTraefik = missingPrograms(['traefik']).length === 0

it.skipIf(!hasTraefik)(
  'Traefik follows a changed rule (needs traefik in PATH, from conda-forge)',
  { timeout },
  async () => {
    await using store = await startV3Store(1)
    const [backendPort, port] = [await freePort(), await freePort()]
    await using backend = createServer((_, response) => response.end('backend')).listen(backendPort, '127.0.0.1')
    await once(backend, 'listening')
    const api = store.connect()
    const put = (key: string, value: string) =>
      api.put({ key: Buffer.from(`traefik/http/${key}`), value: Buffer.from(value) })
    await put('routers/r/rule', 'Path(`/old`)')
    await put('routers/r/service', 's')
    await put('services/s/loadbalancer/servers/0/url', `http://127.0.0.1:${backendPort}`)
    const flags = [
      `--providers.etcd.endpoints=${store.urls[0]?.slice('http://'.length)}`,
      `--entrypoints.web.address=127.0.0.1:${port}`,
    ]
    await using traefik = startOtherProgram(
      ['traefik', ...flags, '--global.checknewversion=false'],
      join(store.folder, 'traefik.log'),
    )
    const get = async (path: string): Promise<string> => (await fetch(`http://127.0.0.1:${port}${path}`)).text()

    await waitUntil('the first rule is served', [traefik], async () => (await get('/old')) === 'backend')
    expect(await get('/new')).toContain('404')
    await put('routers/r/rule', 'Path(`/new`)')
    await waitUntil('the changed rule is served', [traefik], async () => (await get('/new')) === 'backend')
    expect(await get('/old')).toContain('404')
  },
)

const postgresRoot = '/usr/lib/postgresql'
const postgresFolder = (existsSync(postgresRoot) ? readdirSync(postgresRoot) : [])
  .map((version) => join(postgresRoot, version, 'bin'))
  .find((folder) => existsSync(join(folder, 'initdb')))
const hasPatroni = postgresFolder !== undefined && missingPrograms(['patroni']).length === 0

/** Starts Patroni, which starts PostgreSQL. That refuses to run as root. */
async function startPatroni(name: string, storeUrls: readonly string[], parent: string) {
  const [folder, apiPort, port] = [join(parent, name), await freePort(), await freePort()]
  const idOf = (flag: string): number => Number(execFileSync('id', [flag, 'nobody'], { encoding: 'utf8' }))
  const user = process.getuid?.() === 0 ? { uid: idOf('-u'), gid: idOf('-g') } : undefined
  mkdirSync(folder)
  chmodSync(parent, 0o755)
  if (user !== undefined) chownSync(folder, user.uid, user.gid)
  const configuration = {
    scope: 'db',
    name,
    restapi: { listen: `127.0.0.1:${apiPort}`, connect_address: `127.0.0.1:${apiPort}` },
    etcd3: { hosts: storeUrls.map((url) => new URL(url).host) },
    bootstrap: { dcs: { ttl: 30, loop_wait: 1, retry_timeout: 14 }, initdb: ['no-sync', { auth: 'trust' }] },
    postgresql: {
      listen: `127.0.0.1:${port}`,
      connect_address: `127.0.0.1:${port}`,
      data_dir: join(folder, 'data'),
      bin_dir: postgresFolder,
      pgpass: join(folder, 'pgpass'),
      authentication: { superuser: { username: 'postgres' }, replication: { username: 'replicator' } },
      parameters: { unix_socket_directories: folder, fsync: 'off' },
      basebackup: { checkpoint: 'fast' },
    },
    watchdog: { mode: 'off' },
  }
  writeFileSync(join(folder, 'patroni.yml'), JSON.stringify(configuration), { mode: 0o644 })
  const env = { PATH: '/usr/bin:/bin:/usr/local/bin', HOME: folder }
  const program = startOtherProgram(['patroni', 'patroni.yml'], join(parent, `${name}.log`), {
    cwd: folder,
    env,
    ...user,
  })
  /** Ends Patroni and its PostgreSQL as a crash would: the leader key stays until its lease expires. */
  const crash = async (): Promise<void> => {
    await program.stop('SIGKILL')
    const pidFile = join(folder, 'data/postmaster.pid')
    if (!existsSync(pidFile)) return
    process.kill(Number.parseInt(readFileSync(pidFile, 'utf8'), 10), 'SIGQUIT')
    await waitUntil('PostgreSQL has ended', [], async () => !existsSync(pidFile))
  }
  return {
    program,
    crash,
    is: async (role: string): Promise<boolean> => (await fetch(`http://127.0.0.1:${apiPort}/${role}`)).ok,
    query: async (sql: string): Promise<string> =>
      execFileSync(
        `${postgresFolder}/psql`,
        ['-XAtq', '-h', '127.0.0.1', '-p', String(port), '-U', 'postgres', '-c', sql],
        { encoding: 'utf8', stdio: 'pipe' },
      ).trim(),
    [Symbol.asyncDispose]: crash,
  }
}

it.skipIf(!hasPatroni)(
  'Patroni fails over when its primary dies (needs the Debian packages patroni, python3-etcd and postgresql)',
  { timeout },
  async () => {
    await using store = await startV3Store(3)
    await using first = await startPatroni('first', store.urls, store.folder)
    await waitUntil('the first node is the primary', [first.program], () => first.is('primary'))
    await first.query('create table kept as select 42 as answer')
    await using second = await startPatroni('second', store.urls, store.folder)
    const both = [first.program, second.program]
    await waitUntil(
      'the second node replicates',
      both,
      async () => (await second.is('replica')) && (await second.query('select answer from kept')) === '42',
    )
    const leaderKey = async () =>
      Buffer.from(
        (await store.connect().range({ key: Buffer.from('/service/db/leader') })).kvs[0]?.value ?? [],
      ).toString()
    expect(await leaderKey()).toBe('first')

    await first.crash()
    await waitUntil(
      'the second node takes writes',
      [second.program],
      async () => (await second.query('update kept set answer = 43 returning answer')) === '43',
    )
    expect(await leaderKey()).toBe('second')
  },
)
