/** The v3 data of a real etcd moves to kvd and back. It runs with etcd 3.4 and with 3.5. */
import { join } from 'node:path'
import type { EtcdApi } from '@cluster/etcd-api'
import { expect, it, onTestFinished } from 'vitest'
import { etcdCommand, soloTimeoutFlags, startServer } from '../src/server-process.ts'
import { createHost, procedure } from './guide.ts'
import { allKeys, connect, restoreCluster, runEtcdutl, runProcedure } from './moving-store.ts'

const timeout = 300_000
const bytes = (text: string): Buffer => Buffer.from(text, 'latin1')
const logIn = async (api: EtcdApi, name: string) => ({
  metadata: { token: (await api.authenticate({ name, password: `${name}pw` })).token },
})

/** Writes a history of several levels of pages, compacts a part of it, and enables authentication. Returns that revision. */
async function fill(api: EtcdApi): Promise<number> {
  const write = async (round: number): Promise<number> => {
    for (let batch = 0; batch < 8; batch++) {
      const keys = Array.from({ length: 100 }, (_, at) => bytes(`/k/\xff${batch}/${(at * (round + 1)) % 211}`))
      await api.txn({ success: keys.map((key) => ({ requestPut: { key, value: Buffer.alloc(400, round) } })) })
    }
    const prefix = `/k/\xff${round}`
    return (await api.deleteRange({ key: bytes(`${prefix}/1`), rangeEnd: bytes(`${prefix}/2`) })).header?.revision ?? 0
  }
  await write(0)
  const compacted = await write(1)
  await write(2)
  await api.compact({ revision: compacted, physical: true })
  for (const id of [7n, -2n, 2n ** 62n]) await api.leaseGrant({ id, ttl: 3000 })
  await api.put({ key: bytes('/leased'), lease: 7n })
  await api.put({ key: bytes('/large'), value: Buffer.alloc(1_400_000, 1), lease: -2n })
  for (const name of ['root', 'ann']) await api.userAdd({ name, password: `${name}pw` })
  await api.userAdd({ name: 'zoë', options: { noPassword: true } })
  await api.roleAdd({ name: 'reader' })
  await api.roleGrantPermission({
    name: 'reader',
    perm: { permType: 'READ', key: bytes('/k/'), rangeEnd: bytes('/k0') },
  })
  await api.userGrantRole({ user: 'ann', role: 'reader' })
  await api.userGrantRole({ user: 'root', role: 'root' })
  await api.authEnable({})
  // etcd 3.4 records its applied index only with a write of a key.
  await api.put({ key: bytes('/k/last') }, await logIn(api, 'root'))
  return compacted
}

/** All that clients can see of the store. */
async function observe(api: EtcdApi, compacted: number) {
  const [root, ann] = [await logIn(api, 'root'), await logIn(api, 'ann')]
  const { header, kvs } = await api.range(allKeys, root)
  const events = []
  const watch = await api.watch(root)
  watch.send({ createRequest: { ...allKeys, startRevision: compacted + 1 } })
  for await (const response of watch) {
    events.push(...response.events)
    if (events.at(-1)?.kv?.modRevision === header?.revision) break
  }
  const leases = []
  for (const { id } of (await api.leaseLeases({}, root)).leases) {
    const { grantedTtl, keys } = await api.leaseTimeToLive({ id, keys: true }, root)
    leases.push(`${id} ${grantedTtl} ${keys}`)
  }
  const refusalOf = (call: Promise<unknown>) =>
    call.then(
      () => 'accepted',
      ({ details }) => details,
    )
  // As text, because the comparison of large buffers is slow.
  const render = (value: unknown): string[] =>
    JSON.stringify(value, (_, one) =>
      typeof one === 'bigint' ? `${one}` : one?.type === 'Buffer' ? Buffer.from(one).toString('base64') : one,
    ).split('},')
  return {
    revision: header?.revision,
    current: render(kvs),
    compacted: render((await api.range({ ...allKeys, revision: compacted }, root)).kvs),
    events: render(events),
    leases: leases.sort(),
    users: (await api.userList({}, root)).users,
    readByAnn: (await api.range({ key: bytes('/k/'), rangeEnd: bytes('/k0'), countOnly: true }, ann)).count,
    refusals: [
      await refusalOf(api.range({ ...allKeys, revision: compacted - 1 }, root)),
      await refusalOf(api.put({ key: bytes('/k/denied') }, ann)),
      await refusalOf(api.range(allKeys)),
    ],
  }
}

async function startEtcd(folder: string, ...flags: readonly string[]) {
  const etcd = await startServer({ command: etcdCommand, folder, flags })
  onTestFinished(() => etcd.stop('SIGKILL'))
  return { etcd, api: connect(etcd) }
}

it('history, leases, users and roles move from etcd to three kvd and back', { timeout }, async () => {
  const host = await createHost()
  onTestFinished(() => host[Symbol.asyncDispose]())
  const { etcd, api } = await startEtcd(join(host.folder, 'old'))
  const compacted = await fill(api)
  const original = await observe(api, compacted)
  expect(original.refusals).not.toContain('accepted')
  const [there, back] = [join(host.folder, 'there.db'), join(host.folder, 'back.db')]
  const login = { ETCDCTL_USER: 'root:rootpw' }
  await runProcedure(host, 'move-save-etcd', { ...login, URL: etcd.clientUrl, SNAPSHOT: there })

  const members = await restoreCluster(host, 'kvd', there)
  const apis = members.map(connect)
  for (const one of apis) expect(await observe(one, compacted)).toEqual(original)
  const [first = api, second = api] = apis
  await second.leaseRevoke({ id: 7n }, await logIn(first, 'root'))
  const changed = await observe(first, compacted)
  expect(changed.current).toHaveLength(original.current.length - 1)

  const URL = members[0]?.clientUrl ?? ''
  await runProcedure(host, 'move-save-kvd', { ...login, URL, SNAPSHOT: back })
  // This checks every page.
  expect(await runEtcdutl('snapshot', 'status', back)).toContain(`, ${changed.revision}, `)
  for (const member of await restoreCluster(host, 'kvd', back, 'etcd'))
    expect(await observe(connect(member), compacted), 'kvd after the restore of etcd').toEqual(changed)
  const [restored = api] = (await restoreCluster(host, 'etcd', back)).map(connect)
  expect(await observe(restored, compacted)).toEqual(changed)
  const root = await logIn(restored, 'root')
  const { header } = await restored.deleteRange({ key: bytes('/k/'), rangeEnd: bytes('/k0') }, root)
  await restored.compact({ revision: header?.revision, physical: true }, root)
  expect((await restored.range(allKeys, root)).count).toBe(1)
})

it.each([
  ['stopped', 'SIGTERM'],
  ['killed before it committed its backend', 'SIGKILL'],
] as const)('the data directory of an etcd that was %s is imported with all writes', { timeout }, async (_, signal) => {
  const host = await createHost(soloTimeoutFlags)
  onTestFinished(() => host[Symbol.asyncDispose]())
  const folder = join(host.folder, 'old')
  const first = await startEtcd(folder, '--snapshot-count=10')
  const compacted = await fill(first.api)
  await first.etcd.stop()
  const { etcd, api } = await startEtcd(folder, '--backend-batch-interval=1h')
  const root = await logIn(api, 'root')
  await api.leaseGrant({ id: 9n, ttl: 500 }, root)
  await api.txn({ success: [{ requestPut: { key: bytes('/late'), lease: 9n } }] }, root)
  await api.put({ key: bytes('/later') }, root)
  // Its refused put is in the log too.
  const original = await observe(api, compacted)
  const early = await host.run(`kvctl import --data-dir ${etcd.dataDirectory} --to "$DATA"`)
  expect(early).toMatchObject({ exit: 1, stderr: expect.stringContaining('stop etcd first') })
  await etcd.stop(signal)
  const script = procedure('coming-from-etcd').replace('kvctl cluster-health', '')
  expect(await host.done(script, { ETCD_DATA: etcd.dataDirectory })).toContain(
    `4 leases at revision ${original.revision}`,
  )
  expect(await observe(connect({ clientUrl: host.url }), compacted)).toEqual(original)
})
