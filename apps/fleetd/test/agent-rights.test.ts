/** An agent's certificate has the same limits in both APIs of the store, and our daemons need no more in v3. */
import { request } from 'node:https'
import { createFlannel, createMemorySubnetFile } from '@cluster/flannel'
import { type Kv, type PutOptions, toRevision } from '@cluster/kv'
import { isClusterError, seededRandom, silentLogger, silentMeter } from '@cluster/prelude'
import { systemClock } from '@cluster/prelude/system'
import { createFakeSystemd, startTestDaemon } from '@cluster/testing'
import { createModelKernel } from '@cluster/testing/model-kernel'
import {
  createApiRequest,
  parseUnitOptions,
  readApiResponse,
  sleepServiceText,
} from '@cluster/testing/support/api-cluster'
import { afterAll, describe, expect, it, onTestFinished } from 'vitest'
import { agentAddress, agentId, fleet, memberId, openAgentStore, overlay } from './agent-store.ts'

const network = JSON.stringify({ Network: '10.5.0.0/16', Backend: { Type: 'vxlan' } })
const lease = (address: string, owner?: string): string => JSON.stringify({ PublicIP: address, MachineID: owner })
const subnet = (number: number): string => `${overlay}/subnets/10.5.${number}.0-24`
const refreshing = (ttlSeconds: number): PutOptions => ({
  ttlSeconds,
  isRefresh: true,
  onlyIf: { kind: 'value', value: '{}' },
})
const patiently = { timeout: 20_000 }

describe('both APIs give an agent the same verdict', async () => {
  const store = await openAgentStore()
  afterAll(() => store[Symbol.asyncDispose]())
  const apis = (['v2', 'v3'] as const).map((api) => ({
    member: store.connect('member', api),
    agent: store.connect('agent', api),
  }))
  const existing = {
    [`${overlay}/config`]: network,
    [`${fleet}/job/here.service/object`]: '{}',
    [`${fleet}/job/here.service/target`]: agentId,
    [`${fleet}/job/there.service/target`]: memberId,
    [`${fleet}/job/there.service/job-state`]: memberId,
    [`${fleet}/log/${agentId}/asked`]: '{}',
    [subnet(1)]: lease(agentAddress, memberId),
    [subnet(2)]: lease(agentAddress),
  }
  for (const { member } of apis) for (const [key, value] of Object.entries(existing)) await member.put(key, value)

  type Action = (kv: Kv) => Promise<{ readonly ok: boolean }>
  const put =
    (key: string, value: string, options?: PutOptions): Action =>
    (kv) =>
      kv.put(key, value, options)
  const remove =
    (key: string): Action =>
    (kv) =>
      kv.delete(key)
  const replace =
    (key: string, value: string, options?: PutOptions, age = 0): Action =>
    async (kv) => {
      const revision = ((await kv.get(key))?.revision ?? 0) - age
      return kv.put(key, value, { ...options, onlyIf: { kind: 'revision', revision: toRevision(revision) } })
    }
  const presence = `${fleet}/machines/${agentId}/object`
  const brief = { ttlSeconds: 30 }
  const create = { ttlSeconds: 86_400, onlyIf: { kind: 'absent' } } as const
  const own = lease(agentAddress)

  // The rows are one story: each sees the writes of those before it.
  it.each<readonly [string, 'done' | 'conflict' | 'denied', Action]>([
    ['its presence', 'done', put(presence, '{}', { ttlSeconds: 300 })],
    ['a refresh of it', 'done', put(presence, '{}', refreshing(300))],
    ['its presence for too long', 'denied', put(presence, '{}', { ttlSeconds: 301 })],
    ['its presence for ever', 'denied', put(presence, '{}')],
    ['too large a presence', 'denied', put(presence, 'x'.repeat(16_385), brief)],
    [
      'too large a comparison',
      'denied',
      put(presence, '{}', { ...brief, onlyIf: { kind: 'value', value: 'x'.repeat(16_385) } }),
    ],
    ['the end of its presence', 'done', remove(presence)],
    ['the presence of another machine', 'denied', put(`${fleet}/machines/${memberId}/object`, '{}', brief)],
    ['the state of a unit', 'done', put(`${fleet}/states/here.service/${agentId}`, '{}', brief)],
    ['the state of no unit', 'denied', put(`${fleet}/states/none.service/${agentId}`, '{}', brief)],
    ['the heartbeat of its unit', 'done', put(`${fleet}/job/here.service/job-state`, agentId, brief)],
    ['a heartbeat with another ID', 'denied', put(`${fleet}/job/here.service/job-state`, memberId, brief)],
    ['the heartbeat of another unit', 'denied', put(`${fleet}/job/there.service/job-state`, agentId, brief)],
    ['the end of that heartbeat', 'denied', remove(`${fleet}/job/there.service/job-state`)],
    ['the placement of a unit', 'denied', put(`${fleet}/job/there.service/target`, agentId)],
    ['a log that was asked for', 'done', put(`${fleet}-answers/asked`, '{}', brief)],
    ['that log again', 'denied', put(`${fleet}-answers/asked`, '{}', brief)],
    ['a log that was not asked for', 'denied', put(`${fleet}-answers/other`, '{}', brief)],
    ['a free subnet', 'done', put(subnet(3), own, create)],
    ['its renewal', 'done', replace(subnet(3), own, { ttlSeconds: 86_400 })],
    ['its renewal without a condition', 'denied', put(subnet(3), own, brief)],
    ['its renewal if it is present', 'denied', put(subnet(3), own, { ...brief, onlyIf: { kind: 'present' } })],
    ['its renewal for ever', 'denied', replace(subnet(3), own)],
    ['a subnet for another address', 'denied', put(subnet(4), lease('10.78.0.9'), create)],
    ['the whole network', 'denied', put(`${overlay}/subnets/10.5.0.0-16`, own, create)],
    ['a taken subnet if it is free', 'conflict', put(subnet(1), own, create)],
    ['a taken subnet at an old revision', 'conflict', replace(subnet(1), own, brief, 1)],
    ['a taken subnet at its revision', 'denied', replace(subnet(1), own, brief)],
    [
      'a taken subnet by its value',
      'denied',
      put(subnet(1), own, { ...brief, onlyIf: { kind: 'value', value: lease(agentAddress, memberId) } }),
    ],
    ['the end of a taken subnet', 'denied', remove(subnet(1))],
    ['its reservation', 'done', replace(subnet(2), own)],
    ['a third subnet in the name of another machine', 'done', put(subnet(4), lease(agentAddress, memberId), create)],
    ['a fourth subnet', 'done', put(subnet(5), own, create)],
    ['a fifth subnet', 'denied', put(subnet(6), own, create)],
    ['a shared key', 'done', put('/services/web/a', 'x', { ttlSeconds: 1_000_000 })],
    ['a hidden shared key', 'denied', put('/services/_a', 'x')],
    ['the end of a shared directory', 'denied', (kv) => kv.deletePrefix('/services/web').then(() => ({ ok: true }))],
    ['any other key', 'denied', put('/app/a', 'x')],
  ])('%s: %s', async (_, verdict, act) => {
    const verdicts = apis.map(({ agent }) => verdictOf(act(agent)))
    expect(await Promise.all(verdicts)).toEqual([verdict, verdict])
  })

  it.each([
    [fleet, 'done'],
    [`${fleet}-data/grants/${agentId}`, 'done'],
    [`${fleet}-data/grants`, 'denied'],
    [`${fleet}-authority`, 'denied'],
    ['/_coreos.com', 'denied'],
  ])('a listing of %s: %s', async (key, verdict) => {
    for (const { agent } of apis) expect(await verdictOf(agent.range(key).then(() => ({ ok: true })))).toBe(verdict)
  })

  it('and audit a refusal', async () => {
    for (const { agent } of apis) await verdictOf(agent.delete('/audited'))
    expect(store.refusals).toEqual(expect.arrayContaining(['/v2/keys/audited', '/v3/keys/audited']))
  })

  it('also with a password, while auth is disabled', async () => {
    const answered = new Promise((resolve, reject) =>
      request(`${store.url}/v2/keys/app`, { ...store.tls.agent, method: 'PUT', auth: 'root:any' }, (answer) =>
        resolve(answer.resume().statusCode),
      )
        .on('error', reject)
        .end(),
    )
    expect(await answered).toBe(401)
  })

  it('and write its own ID into its subnet lease', async () => {
    for (const { member } of apis)
      expect(JSON.parse((await member.get(subnet(4)))?.value ?? '').MachineID).toBe(agentId)
  })

  it('and end its shared keys at the same size', async () => {
    const fill = async (kv: Kv): Promise<number> => {
      let count = 0
      while (count < 100 && (await verdictOf(kv.put(`/services/${count}`, 'x'.repeat(16_384)))) === 'done') count++
      return count
    }
    expect(await Promise.all(apis.map(({ agent }) => fill(agent)))).toEqual([62, 62])
  })

  it.each([
    [`${fleet}/cordon/${agentId}`, 200],
    [`${fleet}/cordon/${memberId}`, 403],
  ])('also through the JSON gateway: %s', async (key, status) => {
    const answered = new Promise((resolve, reject) =>
      request(`${store.url}/v3/kv/put`, { ...store.tls.agent, method: 'POST' }, (answer) =>
        resolve(answer.resume().statusCode),
      )
        .on('error', reject)
        .end(JSON.stringify({ key: btoa(key) })),
    )
    expect(await answered).toBe(status)
  })
})

const verdictOf = (write: Promise<{ readonly ok: boolean }>): Promise<string> =>
  write.then(
    ({ ok }) => (ok ? 'done' : 'conflict'),
    (error: unknown) => (isClusterError(error, 'kv/refused') ? 'denied' : Promise.reject(error)),
  )

it('the quota of v3 counts what was written before the first request of an agent', async () => {
  await using store = await openAgentStore()
  const [member, agent] = [store.connect('member', 'v3'), store.connect('agent', 'v3')]
  await member.put(`${overlay}/config`, network)
  for (const number of [1, 2, 3, 4]) await member.put(subnet(number), lease(agentAddress, agentId))
  const take = () =>
    verdictOf(agent.put(subnet(5), lease(agentAddress), { ttlSeconds: 60, onlyIf: { kind: 'absent' } }))
  expect(await take()).toBe('denied')
  await member.delete(subnet(1))
  await expect.poll(take).toBe('done')
})

it.each(['v2', 'v3'] as const)(
  '%s: heartbeats append nothing to the log, and notice a change of the key',
  async (api) => {
    await using store = await openAgentStore()
    const [member, agent] = [store.connect('member', api), store.connect('agent', api)]
    const key = `${fleet}/job/here.service/job-state`
    const refresh = () =>
      verdictOf(
        agent.put(key, agentId, { ttlSeconds: 100, isRefresh: true, onlyIf: { kind: 'value', value: agentId } }),
      )
    await member.put(`${fleet}/job/here.service/object`, '{}')
    await member.put(`${fleet}/job/here.service/target`, agentId)
    await agent.put(key, agentId, { ttlSeconds: 100, isLeased: true })
    const index = store.logIndex()
    expect([await refresh(), await refresh(), await refresh(), store.logIndex()]).toEqual([
      'done',
      'done',
      'done',
      index,
    ])
    expect((await member.get(key))?.ttlSeconds).toSatisfy((seconds: number) => seconds > 0 && seconds <= 100)
    await member.put(key, agentId, { ttlSeconds: 100 })
    expect([await refresh(), await refresh()]).toEqual(['done', 'done'])
    await member.delete(key)
    expect(await refresh()).toBe('conflict')
    expect(store.refusals).not.toContain(`/${api}/keys${key}`)
  },
)

it('a refresh with a stale revision appends nothing to the log, also for a key that the agent may only read', async () => {
  await using store = await openAgentStore()
  const [member, agent] = [store.connect('member', 'v2'), store.connect('agent', 'v2')]
  const [key, missing] = [`${fleet}/job/a.service/target`, `${fleet}/job/b.service/target`]
  const [first, second] = [await member.put(key, 'other'), await member.put(key, 'other')]
  const refresh = (at: string, written: typeof first) => {
    const onlyIf = { kind: 'revision', revision: written.ok ? written.value : expect.unreachable() } as const
    return verdictOf(agent.put(at, 'other', { ttlSeconds: 100, isRefresh: true, onlyIf }))
  }
  const index = store.logIndex()
  expect([await refresh(key, first), await refresh(missing, first)]).toEqual(['conflict', 'conflict'])
  expect(await refresh(key, second)).toBe('denied')
  expect(store.logIndex()).toBe(index)
})

it('a reply to a request for a log expires, and the keys that shared its lease stay', async () => {
  await using store = await openAgentStore()
  const [member, agent] = [store.connect('member', 'v3'), store.connect('agent', 'v3')]
  const [presence, reply] = [`${fleet}/machines/${agentId}/object`, `${fleet}-answers/asked`]
  const refresh = () => agent.put(presence, '{}', refreshing(4))
  await member.put(`${fleet}/log/${agentId}/asked`, '{}')
  await agent.put(presence, '{}', { ttlSeconds: 4 })
  await agent.put(reply, '{}', { ttlSeconds: 4 })
  await expect.poll(() => refresh().then(() => member.get(reply)), { ...patiently, interval: 300 }).toBeUndefined()
  // The key was never created again.
  expect(await member.get(presence)).toMatchObject({ createdRevision: 3 })
})

it('fleetd and flanneld run on v3 with the certificate of an agent', async () => {
  await using store = await openAgentStore()
  const [member, agent] = [store.connect('member', 'v3'), store.connect('agent', 'v3')]
  const systemd = createFakeSystemd()
  const start = async (id: string, kv: Kv, units: typeof systemd) =>
    await startTestDaemon({
      kv,
      units: units.open(),
      clock: systemClock,
      machine: { id },
      config: { isAgent: id === agentId },
      readLog: async function* ({ unit }) {
        yield { timeMs: 1, message: `hello from ${id}`, unit, pid: 1 }
      },
    })
  const [leader, worker] = [await start(memberId, member, createFakeSystemd()), await start(agentId, agent, systemd)]
  const ask = async (method: string, path: string, body?: object) =>
    await readApiResponse(await leader.fleet.api(createApiRequest(method, `/fleet/v1/${path}`, body)))
  const stored = async (key: string) => (await member.get(`${fleet}/${key}`))?.value

  await member.put(`${overlay}/config`, network)
  await member.put(subnet(1), lease(agentAddress, 'predecessor'), { ttlSeconds: 3600 })
  const eth0 = { name: 'eth0', kind: '', mtu: 1500, up: true }
  const initial = {
    links: [eth0],
    addresses: [{ device: 'eth0', address: `${agentAddress}/24` }],
    routes: [],
    neighbours: [],
    forwarding: [],
  }
  const flannel = createFlannel({
    kv: store.connect('agent', 'v3'),
    prefix: overlay,
    kernel: createModelKernel({ initial }),
    subnetFile: createMemorySubnetFile(),
    findExternal: async () => ({ device: 'eth0', mtu: 1500, interfaceAddress: agentAddress, publicIp: agentAddress }),
    clock: systemClock,
    random: seededRandom(1),
    log: silentLogger,
    meter: silentMeter,
  })
  const stopping = new AbortController()
  onTestFinished(() => stopping.abort())
  const running = flannel.run(stopping.signal)
  await expect.poll(() => flannel.status().ready, patiently).toBe(true)
  const { entries } = await member.range(`${overlay}/subnets`)
  expect(entries.map(({ value }) => JSON.parse(value).MachineID).sort()).toEqual([agentId, 'predecessor'])

  await expect.poll(() => leader.fleet.isServing() && worker.fleet.isServing(), patiently).toBe(true)
  for (const [unit, ...more] of [['web.service'], ['job.service'], ['one.service', 'AtMostOne=true']]) {
    const options = parseUnitOptions(sleepServiceText(`MachineID=${agentId}`, ...more))
    await ask('PUT', `units/${unit}`, { options, desiredState: 'launched' })
  }
  await expect.poll(() => systemd.upNames().length, patiently).toBe(3)
  await expect.poll(() => stored('job/web.service/job-state'), patiently).toBe(agentId)
  expect((await ask('GET', 'units/web.service/log')).text).toContain(`hello from ${agentId}`)
  systemd.finish('job.service')
  await expect.poll(() => stored('job/job.service/ended'), patiently).toContain(agentId)
  await ask('DELETE', 'units/web.service')
  await expect.poll(() => stored(`states/web.service/${agentId}`), patiently).toBeUndefined()

  stopping.abort()
  await Promise.all([running, worker.close()])
  await leader.close()
  // Each client finds out once that it may not read the ancestors of a key.
  expect(new Set(store.refusals)).toEqual(
    new Set(['/v3/keys/_coreos.com', '/v3/keys/coreos.com', `/v3/keys${subnet(1)}`]),
  )
}, 60_000)

it.each(['v2', 'v3'] as const)("an agent cannot give a lease another machine's hardware address: %s", async (api) => {
  await using store = await openAgentStore()
  const [member, agent] = [store.connect('member', api), store.connect('agent', api)]
  const vxlan = (address: string, data: object, owner?: string): string =>
    JSON.stringify({ PublicIP: address, BackendType: 'vxlan', BackendData: data, MachineID: owner })
  const write = async (number: number, data: object) => {
    const before = await agent.get(subnet(number))
    const onlyIf = before ? ({ kind: 'revision', revision: before.revision } as const) : ({ kind: 'absent' } as const)
    return await agent.put(subnet(number), vxlan(agentAddress, data), { onlyIf, ttlSeconds: 60 }).then(
      ({ ok }) => ok,
      (error: unknown) => String(error),
    )
  }
  const macOf = (last: string): string => `02:00:00:00:00:${last}`
  await member.put(`${overlay}/config`, network)
  // The agent's lease is the oldest, so it would win each conflict.
  expect(await write(1, { VtepMAC: macOf('01') })).toBe(true)
  await member.put(subnet(2), vxlan('10.78.0.3', { VtepMAC: macOf('aa') }))
  await member.put(subnet(3), vxlan('10.78.0.4', { VtepMAC: macOf('bb') }, agentId))
  await member.put(subnet(4), vxlan(agentAddress, { VtepMAC: macOf('cc') }, 'predecessor'))

  const refusal = expect.stringContaining('hardware address')
  expect(await write(1, { VtepMAC: macOf('aa') })).toEqual(refusal)
  expect(await write(1, { VtepMAC: macOf('01'), vtepmac: macOf('AA') })).toEqual(refusal)
  expect(await write(5, { VtepMAC: macOf('aa') })).toEqual(refusal)
  // A new device, its own lease from a former address, and a lease with its own address.
  for (const last of ['02', 'bb', 'cc']) expect(await write(1, { VtepMAC: macOf(last) })).toBe(true)
  // Copying the agent's hardware address does not stop its renewals.
  await member.put(subnet(6), vxlan('10.78.0.6', { VtepMAC: macOf('cc') }))
  expect(await write(1, { VtepMAC: macOf('cc') })).toBe(true)
})
