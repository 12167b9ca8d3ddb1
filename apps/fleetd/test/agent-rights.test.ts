/** What the store lets the certificate of an agent do, through real clients. */
import { request } from 'node:https'
import { text } from 'node:stream/consumers'
import type { Kv, PutOptions } from '@cluster/kv'
import { toRevision } from '@cluster/kv/internal'
import { isClusterError } from '@cluster/prelude'
import { afterAll, describe, expect, it } from 'vitest'
import { agentAddress, agentId, fleet, memberId, openAgentStore, overlay } from './agent-store.ts'

const network = JSON.stringify({ Network: '10.5.0.0/16', Backend: { Type: 'vxlan' } })
const lease = (address: string, owner?: string): string => JSON.stringify({ PublicIP: address, MachineID: owner })
const subnet = (number: number): string => `${overlay}/subnets/10.5.${number}.0-24`
const refreshing = (ttlSeconds: number): PutOptions => ({
  ttlSeconds,
  isRefresh: true,
  onlyIf: { kind: 'value', value: '{}' },
})

describe('the verdict on a request of an agent', async () => {
  const store = await openAgentStore()
  afterAll(() => store[Symbol.asyncDispose]())
  const [member, agent] = [store.connect('member'), store.connect('agent')]
  const existing = {
    [`${overlay}/config`]: network,
    [`${fleet}/job/here.service/object`]: '{}',
    [`${fleet}/job/here.service/target`]: agentId,
    [`${fleet}/job/there.service/target`]: memberId,
    [`${fleet}/job/there.service/job-state`]: memberId,
    [subnet(1)]: lease(agentAddress, memberId),
    [subnet(2)]: lease(agentAddress),
  }
  for (const [key, value] of Object.entries(existing)) await member.put(key, value)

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
    expect(await verdictOf(act(agent))).toBe(verdict)
  })

  it.each([
    [fleet, 'done'],
    [`${fleet}-data/grants/${agentId}`, 'done'],
    [`${fleet}-data/grants`, 'denied'],
    [`${fleet}-authority`, 'denied'],
    ['/_coreos.com', 'denied'],
  ])('a listing of %s: %s', async (key, verdict) => {
    expect(await verdictOf(agent.range(key).then(() => ({ ok: true })))).toBe(verdict)
  })

  it('is audited if it is a refusal', async () => {
    await verdictOf(agent.delete('/audited'))
    expect(store.refusals).toEqual(expect.arrayContaining(['/v2/keys/audited']))
  })

  it('is the same with a password, while auth is disabled', async () => {
    const answered = new Promise((resolve, reject) =>
      request(`${store.url}/v2/keys/app`, { ...store.tls.agent, method: 'PUT', auth: 'root:any' }, (answer) =>
        resolve(answer.resume().statusCode),
      )
        .on('error', reject)
        .end(),
    )
    expect(await answered).toBe(401)
  })

  it('writes its own ID into its subnet lease', async () => {
    expect(JSON.parse((await member.get(subnet(4)))?.value ?? '').MachineID).toBe(agentId)
  })

  it('limits the size of its shared keys', async () => {
    let count = 0
    while (count < 100 && (await verdictOf(agent.put(`/services/${count}`, 'x'.repeat(16_384)))) === 'done') count++
    expect(count).toBe(62)
  })
})

describe('a write of the v3 API', async () => {
  const store = await openAgentStore()
  afterAll(() => store[Symbol.asyncDispose]())
  const refusal = 'a client with limited rights may use only the v2 API'
  // In v2, the agent may write this key.
  const sharedKey = '/services/web'
  const key = btoa(sharedKey)
  const post = (role: 'member' | 'agent', path: string, body: object): Promise<string> =>
    new Promise((resolve, reject) =>
      request(`${store.url}/v3/${path}`, { ...store.tls[role], method: 'POST' }, (answer) => resolve(text(answer)))
        .on('error', reject)
        .end(JSON.stringify(body)),
    )

  it.each([
    ['kv/put', { key }],
    ['kv/deleterange', { key }],
    ['kv/txn', { failure: [{ requestTxn: { success: [{ requestPut: { key } }] } }] }],
    ['kv/compaction', { revision: 1 }],
    ['lease/grant', { ID: 1, TTL: 60 }],
    ['lease/keepalive', { ID: 1 }],
    ['lease/revoke', { ID: 1 }],
    ['lock/lock', { name: key }],
    ['lock/unlock', { key }],
    ['election/campaign', { name: btoa('election') }],
  ])('through the JSON gateway is refused to an agent, and audited: %s', async (path, body) => {
    const [index, audited] = [store.logIndex(), store.refusals.length]
    expect(await post('agent', path, body)).toContain(refusal)
    expect([store.refusals.slice(audited), store.logIndex()]).toEqual([['/v3'], index])
    expect(await post('member', path, body)).not.toContain('error')
  })

  it('through gRPC is refused to an agent', async () => {
    const [member, agent] = [store.connect('member', 'v3'), store.connect('agent', 'v3')]
    await member.put(sharedKey, 'member')
    const writes = [
      agent.put(sharedKey, 'agent'),
      agent.put(sharedKey, 'agent', { ttlSeconds: 60 }),
      agent.delete(sharedKey),
    ]
    expect(await Promise.all(writes.map(verdictOf))).toEqual(['denied', 'denied', 'denied'])
    expect(await member.get(sharedKey)).toMatchObject({ value: 'member' })
  })
})

const verdictOf = (write: Promise<{ readonly ok: boolean }>): Promise<string> =>
  write.then(
    ({ ok }) => (ok ? 'done' : 'conflict'),
    (error: unknown) => (isClusterError(error, 'kv/refused') ? 'denied' : Promise.reject(error)),
  )

it('heartbeats append nothing to the log, and notice a change of the key', async () => {
  await using store = await openAgentStore()
  const [member, agent] = [store.connect('member'), store.connect('agent')]
  const key = `${fleet}/job/here.service/job-state`
  const refresh = () =>
    verdictOf(agent.put(key, agentId, { ttlSeconds: 100, isRefresh: true, onlyIf: { kind: 'value', value: agentId } }))
  await member.put(`${fleet}/job/here.service/object`, '{}')
  await member.put(`${fleet}/job/here.service/target`, agentId)
  await agent.put(key, agentId, { ttlSeconds: 100, isLeased: true })
  const index = store.logIndex()
  expect([await refresh(), await refresh(), await refresh(), store.logIndex()]).toEqual(['done', 'done', 'done', index])
  expect((await member.get(key))?.ttlSeconds).toSatisfy((seconds: number) => seconds > 0 && seconds <= 100)
  await member.put(key, agentId, { ttlSeconds: 100 })
  expect([await refresh(), await refresh()]).toEqual(['done', 'done'])
  await member.delete(key)
  expect(await refresh()).toBe('conflict')
  expect(store.refusals).not.toContain(`/v2/keys${key}`)
})

it('a refresh with a stale revision appends nothing to the log, also for a key that the agent may only read', async () => {
  await using store = await openAgentStore()
  const [member, agent] = [store.connect('member'), store.connect('agent')]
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

it("an agent cannot give a lease another machine's hardware address", async () => {
  await using store = await openAgentStore()
  const [member, agent] = [store.connect('member'), store.connect('agent')]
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
