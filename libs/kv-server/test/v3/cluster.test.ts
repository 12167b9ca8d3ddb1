/** What the Cluster and Maintenance services ask of the replica, and tell of it (docs/rules/etcd-v3.md §8). */
import { type EtcdApi, etcdErrors } from '@cluster/etcd-api'
import { byteStringOf } from '@cluster/prelude'
import type { ChangeRefusalReason, ReplicaStatus } from '@cluster/replica/internal'
import { describe, expect, it, vi } from 'vitest'
import { publishMemberCommand } from '../../src/membership.ts'
import { setCommand } from '../../src/replica/commands.ts'
import { createMembershipStore } from '../../src/replica/membership-store.ts'
import { bytes, open, openSlowStream, settle } from './open-api.ts'

/** An ID that neither a `number` nor a signed integer can hold. */
const [id, hexId] = [0xf000_0000_0000_00a1n, 'f0000000000000a1']
const peerUrls = ['http://192.0.2.1:2380']

/** The test may change `status`. Changes of membership succeed, and change nothing. */
function openMember(options: Parameters<typeof open>[0] = {}) {
  const opened = open(options)
  const { replica } = opened
  const status: { -readonly [Field in keyof ReplicaStatus]: ReplicaStatus[Field] } = { ...replica.status }
  Object.defineProperty(replica, 'status', { value: status })
  const changes = vi.spyOn(replica, 'changeMembers').mockResolvedValue(undefined)
  const addMember = (id: string, isPromotedManually = false): void =>
    createMembershipStore(replica.store).change(
      { kind: 'add', id, peerUrls: [`http://${id}:2380`], isPromotedManually },
      4,
    )
  return { ...opened, status, changes, addMember }
}

describe('Cluster', () => {
  it.each<[(api: EtcdApi) => Promise<unknown>, object]>([
    [(api) => api.memberRemove({ id }), { kind: 'remove', id: hexId }],
    [(api) => api.memberPromote({ id }), { kind: 'promote', id: hexId }],
    [(api) => api.memberUpdate({ id, peerUrls }), { kind: 'update', id: hexId, peerUrls }],
    [(api) => api.memberAdd({ peerUrls }), { kind: 'add', id: expect.any(String), peerUrls, votesAtOnce: true }],
    [
      (api) => api.memberAdd({ peerUrls, isLearner: true }),
      { kind: 'add', id: expect.any(String), peerUrls, isPromotedManually: true },
    ],
  ])('asks the replica for a change that is never forced: %#', async (ask, change) => {
    const { api, changes } = openMember()
    await ask(api)
    expect(changes.mock.calls).toEqual([[change, { caller: expect.objectContaining({ isGone: false }) }]])
  })

  it.each([true, false])(
    'answers MemberAdd with the new member, and the list after it (learner: %s)',
    async (isLearner) => {
      const { api, changes, status, addMember } = openMember()
      changes.mockImplementation(async (change) => {
        await settle()
        addMember(change.id)
        if (!isLearner) status.voters = [change.id]
      })
      const { member, members } = await api.memberAdd({ peerUrls, isLearner })
      expect(member).toEqual({ id: members[0]?.id, name: '', peerUrls, clientUrls: [], isLearner })
    },
  )

  it('lists each member with its name, URLs and role', async () => {
    const { api, replica, status, addMember } = openMember()
    for (const one of [hexId, 'b']) addMember(one)
    const clientUrls = ['http://ü:2379']
    const published = { name: byteStringOf('ü'), clientUrls: clientUrls.map(byteStringOf) }
    replica.propose(publishMemberCommand(hexId, published), () => undefined)
    status.voters = [hexId]
    expect((await api.memberList({})).members).toEqual([
      { id: 0xbn, name: '', peerUrls: ['http://b:2380'], clientUrls: [], isLearner: true },
      { id, name: 'ü', peerUrls: [`http://${hexId}:2380`], clientUrls, isLearner: false },
    ])
  })

  it('refuses only a second learner that waits for its promotion', async () => {
    const { api, status, addMember } = openMember()
    const isAdded = (isLearner: boolean, url = 'http://new:2380') =>
      api.memberAdd({ peerUrls: [url], isLearner }).then(Boolean, ({ details }) => details)
    addMember('a')
    expect(await isAdded(true)).toBe(true)
    addMember('b', true)
    expect([await isAdded(true), await isAdded(false)]).toEqual([etcdErrors.tooManyLearners[1], true])
    // The replica refuses a URL that is taken, and etcd reports that first.
    expect(await isAdded(true, 'http://a:2380')).toBe(true)
    status.voters = ['b']
    expect(await isAdded(true)).toBe(true)
  })

  it.each([[[]], [['nothing']], [[...peerUrls, 'http://192.0.2.2:2380/path']]])(
    'refuses the peer URLs %j',
    async (peerUrls) => {
      const { api } = openMember()
      for (const method of ['memberAdd', 'memberUpdate'] as const)
        await expect(api[method]({ id, peerUrls })).rejects.toThrow('given member URLs are invalid')
    },
  )

  const refusals: Record<ChangeRefusalReason, string> = {
    'id-removed': 'member not found',
    'id-unknown': 'member not found',
    'id-exists': 'member ID already exist',
    'url-exists': 'Peer URLs already exists',
    'not-learner': 'can only promote a learner member',
    'learner-not-ready': 'can only promote a learner member which is in sync with leader',
    'last-voter': 're-configuration failed due to not enough started members',
    'too-few-started': 're-configuration failed due to not enough started members',
    'too-few-answer': 'unhealthy cluster',
    standalone: 'why: remedy',
  }

  it.each(Object.entries(refusals))('reports the refusal %s as "%s"', async (reason, text) => {
    const { api, changes } = openMember()
    changes.mockRejectedValue(Object.assign(new Error('why'), { reason, hint: 'remedy' }))
    await expect(api.memberRemove({ id })).rejects.toThrow(new RegExp(`^(etcdserver: )?${text}$`))
  })
})

describe('Maintenance', () => {
  it('Status has the leader, the position in the log, and the size of both stores', async () => {
    const { api, replica, status, store, put } = openMember()
    expect(await api.status({})).toMatchObject({ leader: 0x8e9e05c52164694dn, isLearner: false, errors: [] })
    replica.propose(setCommand('/1/v2', 'x'.repeat(1000)), () => undefined)
    put('a', 1000)
    Object.assign(status, { leaderId: hexId, isLeader: false, voters: [hexId] })
    expect(await api.status({})).toMatchObject({
      version: '3.5.16',
      leader: id,
      isLearner: true,
      raftIndex: 5,
      raftAppliedIndex: 5,
      raftTerm: 2,
      dbSize: store.stats.sizeBytes + replica.store.sizeInUseBytes,
      dbSizeInUse: store.stats.sizeInUseBytes + replica.store.sizeInUseBytes,
    })
    await api.alarm({ action: 'ACTIVATE', memberId: id, alarm: 'CORRUPT' })
    status.leaderId = undefined
    expect(await api.status({})).toMatchObject({
      leader: 0n,
      errors: ['etcdserver: no leader', `memberID:${id} alarm:CORRUPT `],
    })
  })

  it('an alarm is raised and disarmed by its member and type', async () => {
    const { api } = open()
    const [first, ...others] = [
      { memberId: id, alarm: 'NOSPACE' },
      { memberId: id, alarm: 'CORRUPT' },
      { memberId: 16n, alarm: 'NOSPACE' },
    ] as const
    for (const one of [first, ...others])
      expect((await api.alarm({ action: 'ACTIVATE', ...one })).alarms).toEqual([one])
    for (const removed of [[first], []])
      expect((await api.alarm({ action: 'DEACTIVATE', ...first })).alarms).toEqual(removed)
    expect(new Set((await api.alarm({})).alarms)).toEqual(new Set(others))
    await expect(api.alarm({ action: 'ACTIVATE', alarm: 3 })).rejects.toMatchObject({ code: 'grpc/invalid-argument' })
  })

  it('HashKV covers the history up to its revision, or up to that of its header', async () => {
    const { api, put, store } = open()
    for (let index = 0; index < 10; index += 1) put('a', 300_000)
    await api.compact({ revision: 3 })
    const hashing = api.hashKv({})
    for (let count = 0; count < 5; count += 1) {
      put('a')
      await new Promise(setImmediate)
    }
    const { hash, header, compactRevision } = await hashing
    expect([(await api.hashKv({ revision: header?.revision })).hash, compactRevision]).toEqual([hash, 3])
    const latest = (await api.hashKv({ revision: store.revision })).hash
    expect([latest === hash, (await api.hash({})).hash]).toEqual([false, latest])
    await expect(api.hashKv({ revision: 2 })).rejects.toThrow('has been compacted')
    await expect(api.hashKv({ revision: store.revision + 1 })).rejects.toThrow('future revision')
  })

  it('MoveLeader waits three election timeouts for its target alone, and not for a client that has left', async () => {
    let nowMs = 500
    const { api, status, fireTimers, timers } = openMember({ monotonicMs: () => nowMs })
    await expect(api.moveLeader({ targetId: id })).rejects.toThrow('bad leader transferee')
    status.voters = [...status.voters, hexId, 'b']
    const leaving = new AbortController()
    const moving = api.moveLeader({ targetId: id }, { signal: leaving.signal }).catch(({ code }) => code)
    await settle()
    nowMs += 3000
    for (const leaderId of [undefined, 'b']) {
      Object.assign(status, { leaderId, isLeader: false })
      fireTimers()
      await settle()
    }
    leaving.abort()
    fireTimers()
    await settle()
    expect([await moving, timers.size]).toEqual(['grpc/cancelled', 0])
  })

  it('a snapshot comes in blobs of 32 KiB, gives its client 30 s to read, and frees its place at its end', async () => {
    const { findHandler, put, delaysMs } = open()
    put('a', 100_000)
    for (let count = 0; count < 5; count += 1) {
      const { responses } = await openSlowStream(findHandler, 'snapshot')
      await expect.poll(() => responses.at(-1)?.blob.length, { interval: 1, timeout: 10_000 }).toBe(32)
      await settle()
      expect(Math.max(...responses.map(({ blob }) => blob.length))).toBe(32_768)
    }
    expect(new Set(delaysMs)).toEqual(new Set([30_000]))
  })

  it('a compaction that is not physical does not wait for its memory', async () => {
    const { api, replica } = open()
    await api.put({ key: bytes('a') })
    const waits = vi.spyOn(replica.v3, 'reclaimed')
    await api.compact({ revision: 2 })
    expect(waits).not.toHaveBeenCalled()
  })
})

it.each([
  ['', 'SERVING'],
  ['other', 'SERVICE_UNKNOWN'],
])('a health watch of %j says %s, and stays open until the shutdown', async (service, status) => {
  const { api, closing } = open()
  const stream = await api.healthWatch()
  stream.send({ service })
  stream.end()
  const responses = stream[Symbol.asyncIterator]()
  expect((await responses.next()).value).toEqual({ status })
  await settle()
  closing.abort()
  await expect(responses.next()).rejects.toThrow('server stopped')
})
