/** Between the two stores of a real etcd, which show nothing of each other: that of the v2 API and that of the v3 API. */
import { connectEtcd2, connectEtcd3 } from '@cluster/kv-client/internal'
import { etcdSkipReason, startEtcd, type TestEtcd } from '@cluster/testing/support/etcd'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { run } from './run-kvctl.ts'

const reason = etcdSkipReason()
if (reason !== undefined) console.warn(`left out: kvctl migrate, ${reason}`)

const migrate = (...words: readonly string[]) => migrateWith({}, ...words)
const migrateWith = (env: Readonly<Record<string, string>>, ...words: readonly string[]) =>
  run(['--timeout', '20s', 'migrate', ...words], { program: 'kvctl', env })

describe.skipIf(reason !== undefined)('kvctl migrate', () => {
  let etcd: TestEtcd
  beforeAll(async () => {
    etcd = await startEtcd()
  })
  afterAll(() => etcd?.close())

  it('copies, switches and finishes, and says each time what comes next', async () => {
    const [from, to] = [`v2+${etcd.url}`, `v3+${etcd.url}`]
    const options = { endpoints: [etcd.url], requestTimeoutMs: 20_000 }
    await using v2 = connectEtcd2(options)
    await using v3 = connectEtcd3(options)
    const [job, machine] = ['/_coreos.com/fleet/job/a.service', '/_coreos.com/fleet/machines/m1/object']
    await v2.put(`${job}/object`, '{}')
    await v2.put(`${job}/target`, 'm1')
    await v2.put(machine, '{}', { ttlSeconds: 1000 })
    await v2.put('/coreos.com/network/config', '{"Network":"10.5.0.0/16"}')
    await v2.put('/coreos.com/network/subnets/10.5.1.0-24', '{}', { ttlSeconds: 86_400 })
    await v2.put('/app/a', 'b')

    expect(await migrate(from, to, '--prefix', '/app')).toEqual({
      exit: 0,
      stdout: `the same in both stores: 5 keys (5 written now, 0 removed)\nnext: kvctl migrate --switch --prefix /app ${from} ${to}\n`,
      stderr: '',
    })
    const last = await migrate('--switch', from, to)
    expect(last).toMatchObject({ exit: 0, stderr: '' })
    expect(last.stdout).toContain('4 keys (0 written now, 0 removed)\ndaemons may be switched now')
    expect((await v3.get('/coreos.com/network/subnets/10.5.1.0-24'))?.ttlSeconds).toBeGreaterThan(80_000)
    expect(await v3.get(machine)).toBeUndefined()

    expect(await migrate('--finish', from, to)).toMatchObject({
      exit: 1,
      stderr: expect.stringContaining('not in the new store yet: m1\n'),
    })
    await v3.put(machine, '{}', { ttlSeconds: 1000 })
    expect(await migrate(from, to)).toMatchObject({ exit: 1, stderr: expect.stringContaining('use the new store') })
    expect(await migrate('--finish', from, to)).toMatchObject({ exit: 0, stderr: '' })
    expect(await v3.get('/_coreos.com/fleet/engine/version')).toBeUndefined()
  })

  it('has another user for the other store, and says no password', async () => {
    const admin = async (path: string, body: object): Promise<void> => {
      const { ok } = await fetch(`${etcd.url}/v3/auth/${path}`, { method: 'POST', body: JSON.stringify(body) })
      expect(ok, path).toBe(true)
    }
    await admin('user/add', { name: 'root', password: 'the-word' })
    await admin('user/grant', { user: 'root', role: 'root' })
    await admin('enable', {})
    await using v2 = connectEtcd2({ endpoints: [etcd.url], requestTimeoutMs: 20_000 })
    await v2.put('/other/job/a.service/object', '{}')
    const words = ['--fleet-prefix', '/other', `v2+${etcd.url}`, `v3+${etcd.url}`]
    expect(await migrate(...words)).toMatchObject({ exit: 1, stderr: expect.stringContaining('requires a login') })
    expect(await migrateWith({ ETCDCTL_TO_USERNAME: 'root:the-word' }, ...words)).toEqual({
      exit: 0,
      stdout: expect.stringMatching(/next: kvctl migrate --switch --fleet-prefix \/other v2\+\S+ v3\+\S+\n$/),
      stderr: '',
    })
  })
})

it.each([
  [[], 'two stores required'],
  [['http://a:1'], 'two stores required'],
  [['http://a:1', 'http://a:1'], 'are the same store'],
  [['http://a:1', 'ftp://a:1'], 'unsupported protocol scheme'],
  [['--switch', '--finish', 'a:1', 'b:1'], 'use one'],
  [['http://root:secret@a:1', 'http://b:1'], 'set ETCDCTL_USERNAME'],
])('migrate %j is refused before anything is asked', async (words, message) => {
  expect(await migrate(...words)).toMatchObject({ exit: 1, stdout: '', stderr: expect.stringContaining(message) })
})
