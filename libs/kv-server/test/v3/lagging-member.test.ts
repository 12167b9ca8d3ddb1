/** Which calls wait for a read index, at a member that lags or has lost the majority. */
import type { EtcdApi } from '@cluster/etcd-api'
import { expect, it } from 'vitest'
import { manualLearnerCommand, publishMemberCommand } from '../../src/membership.ts'
import { createMembershipStore } from '../../src/replica/membership-store.ts'
import { createMemoryReplica, type MemoryReplica } from '../memory-replica.ts'
import { all, bytes, open, peerNamed, settle, watch } from './open-api.ts'

type Ask = (api: EtcdApi) => Promise<unknown>

const key = bytes('a')
const [linearizable, serializable] = [{ requestRange: { key } }, { requestRange: { key, serializable: true } }]
const learner = { peerUrls: ['http://192.0.2.1:2380'], isLearner: true }

/** Each call, and what it must answer after the writes of `catchUp`. */
const reads: [string, Ask, object][] = [
  ['a range', (api) => api.range({ key }), { count: 1 }],
  ['a count', (api) => api.range({ ...all, countOnly: true }), { count: 2102 }],
  ['a range of several pages', (api) => api.range(all), { count: 2102 }],
  ['a range at a revision that it lacks', (api) => api.range({ key, revision: 2102 }), { count: 1 }],
  ['a read-only transaction', (api) => api.txn({ compare: [{ key }], success: [linearizable] }), { succeeded: false }],
  [
    'a transaction whose other branch is linearizable',
    (api) => api.txn({ compare: [{ key }], success: [linearizable], failure: [serializable] }),
    { responses: [{ responseRange: { count: 1 } }] },
  ],
  ['the TTL of a lease', (api) => api.leaseTimeToLive({ id: 1n }), { grantedTtl: 60 }],
  ['the list of leases', (api) => api.leaseLeases({}), { leases: [{ id: 1n }] }],
  ['the alarms', (api) => api.alarm({ action: 'GET' }), { alarms: [{ alarm: 'NOSPACE' }] }],
  ['the members', (api) => api.memberList({ linearizable: true }), { members: [{ id: 0xb2n }] }],
  ['a second learner', (api) => api.memberAdd(learner), { details: expect.stringContaining('too many learner') }],
  ['the leader of an election', (api) => api.leader({ name: bytes('e') }), { kv: { key: bytes('e/1') } }],
  ['the users', (api) => api.userList({}), { users: ['root'] }],
  ['a user', (api) => api.userGet({ name: 'root' }), { roles: ['root'] }],
  ['the roles', (api) => api.roleList({}), { roles: ['root'] }],
  ['a role', (api) => api.roleGet({ role: 'root' }), { perm: [] }],
  ['the status of authentication', (api) => api.authStatus({}), { enabled: true }],
  ['a login', (api) => api.authenticate({ name: 'root' }), { token: expect.any(String) }],
  ['a change of a user', (api) => api.userGrantRole({ user: 'root', role: 'root' }), { header: {} }],
]

async function addRoot(api: EtcdApi): Promise<void> {
  await api.userAdd({ name: 'root', options: { noPassword: true } })
  await api.roleAdd({ name: 'root' })
  await api.userGrantRole({ user: 'root', role: 'root' })
}

function openWithKeys() {
  const opened = open({ passwords: { check: (_user, _password, _hash, _source, settle) => settle('right') } })
  for (let index = 0; index < 2100; index += 1) opened.put(`k${index}`)
  return opened
}

it.each(reads)('a member that lags answers %s only after it has caught up', async (_, ask, expected) => {
  const { api, replica } = openWithKeys()
  const other = open({}, replica).api
  const catchUp = async (): Promise<void> => {
    for (const one of [key, bytes('e/1')]) await other.put({ key: one })
    await other.leaseGrant({ id: 1n, ttl: 60 })
    await other.alarm({ action: 'ACTIVATE', alarm: 'NOSPACE' })
    await addRoot(other)
    await other.authEnable({})
    createMembershipStore(replica.store).change({ kind: 'add', id: 'b2', peerUrls: ['u'], isPromotedManually: true }, 9)
  }
  const { readIndex } = replica
  replica.readIndex = (onIndex) => {
    replica.readIndex = readIndex
    void catchUp().then(() => onIndex(undefined))
  }
  expect(await ask(api).catch((error) => error)).toMatchObject(expected)
})

async function saveSnapshot(api: EtcdApi): Promise<void> {
  const stream = await api.snapshot()
  stream.send({})
  stream.end()
  for await (const _ of stream);
}

it.each<[string, Ask, object]>([
  ...reads,
  ['a promotion', (api) => api.memberPromote({ id: 0xb2n }), {}],
  ['a snapshot', saveSnapshot, {}],
])('a member without a majority does not answer %s from its own state', async (_, ask) => {
  const { api, replica } = openWithKeys()
  replica.failure = 'timeout'
  await expect(ask(api)).rejects.toThrow('request timed out')
})

it.each<[string, Ask]>([
  ['a serializable range', (api) => api.range({ key, serializable: true })],
  ['a transaction of serializable ranges', (api) => api.txn({ success: [serializable], failure: [serializable] })],
  ['its status', (api) => api.status({})],
  ['the members that it knows', (api) => api.memberList({})],
  ['a watch', (api) => watch(api, { key })],
])('a member without a leader serves %s', async (_, ask) => {
  const { api, replica } = open()
  Object.assign(replica, { failure: 'timeout', leaderId: undefined })
  await expect(ask(api)).resolves.toBeDefined()
})

it('a member that knows no user relies on a read index for 200 ms, and then refuses a write by the state that it has missed', async () => {
  let nowMs = 0
  const { apiOf, local, replica } = open({ monotonicMs: () => nowMs })
  const stranger = apiOf({ kind: 'unix' })
  await stranger.put({ key })
  const { readIndex } = replica
  replica.readIndex = (onIndex) => {
    replica.readIndex = readIndex
    void addRoot(local)
      .then(() => local.authEnable({}))
      .then(() => onIndex(undefined))
  }
  nowMs = 199
  await stranger.put({ key })
  nowMs = 200
  await expect(stranger.put({ key })).rejects.toThrow('user name is empty')
})

it.each<[string, Ask]>([
  ['add', (api) => api.memberAdd({ peerUrls: learner.peerUrls })],
  ['remove', (api) => api.memberRemove({ id: 0xb2n })],
  ['update', (api) => api.memberUpdate({ id: 0xb2n, peerUrls: learner.peerUrls })],
  ['promote', (api) => api.memberPromote({ id: 0xb2n })],
])('a member that has missed the start of authentication lets no stranger %s a member', async (_, change) => {
  const { apiOf, local, replica } = open()
  const { readIndex } = replica
  replica.readIndex = (onIndex) => {
    replica.readIndex = readIndex
    void addRoot(local)
      .then(() => local.authEnable({}))
      .then(() => onIndex(undefined))
  }
  await expect(change(apiOf({ kind: 'unix' }))).rejects.toThrow('user name is empty')
})

/** Cancels a call while its read index is held, and then lets the member go on. */
async function cancelDuringReadIndex(replica: MemoryReplica, call: (signal: AbortSignal) => Promise<unknown>) {
  const caller = new AbortController()
  const held: (() => void)[] = []
  replica.held = held
  const ended = call(caller.signal)
  await expect.poll(() => held).toHaveLength(1)
  caller.abort()
  await expect(ended).rejects.toMatchObject({ code: 'grpc/cancelled' })
  replica.held = undefined
  held[0]?.()
  await settle()
}

it.each<[string, (api: EtcdApi, signal: AbortSignal) => Promise<unknown>]>([
  ['a put', (api, signal) => api.put({ key }, { signal })],
  ['a transaction', (api, signal) => api.txn({ success: [{ requestPut: { key } }] }, { signal })],
  ['a new role', (api, signal) => api.roleAdd({ name: 'r' }, { signal })],
  ['a new learner', (api, signal) => api.memberAdd(learner, { signal })],
])('%s is not proposed if its call ends while the member waits for a read index', async (_, write) => {
  const { apiOf, replica } = open()
  const [api, before] = [apiOf(peerNamed('admin')), replica.appliedIndex]
  // The replica in memory has no peers, and would refuse a new member.
  replica.changeMembers = async () => replica.sync()
  await cancelDuringReadIndex(replica, (signal) => write(api, signal))
  expect(replica.appliedIndex).toBe(before)
  await write(api, new AbortController().signal)
  expect(replica.appliedIndex).toBeGreaterThan(before)
})

type Candidacy = { readonly name: Uint8Array; readonly key: Uint8Array; readonly rev: number; readonly lease: bigint }

it.each<[string, (api: EtcdApi, leader: Candidacy, signal: AbortSignal) => Promise<unknown>]>([
  ['Unlock', (api, leader, signal) => api.unlock(leader, { signal })],
  ['Resign', (api, leader, signal) => api.resign({ leader }, { signal })],
  ['Proclaim', (api, leader, signal) => api.proclaim({ leader, value: bytes('late') }, { signal })],
  ['Lock with the same lease', (api, leader, signal) => api.lock(leader, { signal })],
  [
    'Campaign with the same lease',
    (api, leader, signal) => api.campaign({ ...leader, value: bytes('late') }, { signal }),
  ],
])("%s leaves the holder's key alone if its call ends while the member waits for a read index", async (_, write) => {
  const { api, apiOf, replica } = open()
  await api.leaseGrant({ id: 1n, ttl: 60 })
  const { leader } = await api.campaign({ name: bytes('e'), lease: 1n, value: bytes('current') })
  const before = await api.range(all)
  await cancelDuringReadIndex(replica, (signal) => write(apiOf(peerNamed('admin')), leader as Candidacy, signal))
  expect(await api.range(all)).toMatchObject({ count: 1, kvs: before.kvs })
})

it('a change of the users is withdrawn when its call ends', async () => {
  const { api, replica } = open()
  const caller = new AbortController()
  const cancellations: unknown[] = []
  replica.propose = (_command, _settle, cancellation) => void cancellations.push(cancellation)
  const ended = api.roleAdd({ name: 'r' }, { signal: caller.signal })
  await expect.poll(() => cancellations).toHaveLength(1)
  caller.abort()
  await expect(ended).rejects.toMatchObject({ code: 'grpc/cancelled' })
  expect(cancellations).toMatchObject([{ aborted: true }])
})

it('authentication is enabled only when no other member can rely on an earlier read index', async () => {
  const { api, replica, delaysMs, fireTimers } = open()
  createMembershipStore(replica.store).change({ kind: 'add', id: 'b2', peerUrls: ['u'], isPromotedManually: true }, 9)
  await addRoot(api)
  const enabling = api.authEnable({})
  await expect.poll(() => delaysMs).toContain(250)
  expect(await api.authStatus({})).toMatchObject({ enabled: false })
  fireTimers()
  await expect(enabling).resolves.toBeDefined()
})

it('a renewal in the memory of a leader that has lost its majority fails', async () => {
  const { api, replica } = open()
  replica.propose(publishMemberCommand('b2', { name: 'new', clientUrls: [] }), () => undefined)
  await api.leaseGrant({ id: 1n, ttl: 60 })
  replica.failure = 'timeout'
  const stream = await api.leaseKeepAlive()
  stream.send({ id: 1n })
  await expect(stream[Symbol.asyncIterator]().next()).rejects.toThrow('request timed out')
})

it('a learner serves reads, and writes only after its promotion', async () => {
  const replica = createMemoryReplica()
  const { status } = replica
  const voters: string[] = []
  Object.defineProperty(replica, 'status', { value: { ...status, voters } })
  replica.propose(manualLearnerCommand(status.memberId), () => undefined)
  const { api } = open({}, replica)
  await api.range({ key })
  await expect(api.put({ key })).rejects.toThrow('not supported for learner')
  voters.push(status.memberId)
  await api.put({ key })
})
