/**
 * One row for each method of the v3 API, and the rules that every row must obey: the right that it needs, whether it needs
 * the majority, its header, and who is refused before the handler (docs/rules/etcd-v3.md, docs/compatibility/etcd-v3.md).
 */
import { type EtcdMethodName, type EtcdRequestInit, etcdMethods } from '@cluster/etcd-api'
import { createLocalChannel, type Method } from '@cluster/grpc'
import type { HttpPeer } from '@cluster/http'
import { describe, expect, it } from 'vitest'
import { loadV3Auth, type V3Permission } from '../../src/auth/v3-state.ts'
import { manualLearnerCommand } from '../../src/membership.ts'
import type { V3ApiOptions } from '../../src/v3/api.ts'
import { createMemoryReplica } from '../memory-replica.ts'
import { bytes, open, peerNamed } from './open-api.ts'

/** The users who have each right. Each but `admin`, who has the role root, has one role of the same name. */
const usersWith = {
  nothing: ['', 'unknown', 'plain', 'reader', 'writer', 'editor', 'owner', 'admin'],
  user: ['plain', 'reader', 'writer', 'editor', 'owner', 'admin'],
  read: ['reader', 'editor', 'owner', 'admin'],
  write: ['writer', 'editor', 'owner', 'admin'],
  'read and write': ['editor', 'owner', 'admin'],
  'write all': ['owner', 'admin'],
  root: ['admin'],
}
const roles: Record<string, V3Permission[]> = {
  plain: [],
  reader: [{ permType: 'READ', key: 'a', rangeEnd: 'c' }],
  writer: [{ permType: 'WRITE', key: 'a', rangeEnd: 'c' }],
  editor: [{ permType: 'READWRITE', key: 'a', rangeEnd: 'c' }],
  owner: [{ permType: 'READWRITE', key: '\0', rangeEnd: '\0' }],
  spare: [{ permType: 'READ', key: 'b', rangeEnd: '' }],
}

type Row = {
  [Name in EtcdMethodName]: [Name, keyof typeof usersWith, 'majority' | 'local', EtcdRequestInit<Name>]
}[EtcdMethodName]

const [key, name] = [bytes('b'), bytes('a')]
const leader = { name, key: bytes('a/1'), rev: 2, lease: 1n }
const peerUrls = ['http://192.0.2.2:2380']

const rows: Row[] = [
  ['range', 'read', 'majority', { key }],
  ['range', 'read', 'majority', { key: name, rangeEnd: key, revision: 2 }],
  ['range', 'read', 'local', { key, serializable: true }],
  ['put', 'write', 'majority', { key, lease: 1n }],
  ['put', 'read and write', 'majority', { key, prevKv: true }],
  ['deleteRange', 'write', 'majority', { key }],
  ['deleteRange', 'read and write', 'majority', { key, prevKv: true }],
  ['txn', 'read', 'majority', { failure: [{ requestRange: { key } }] }],
  ['txn', 'write', 'majority', { failure: [{ requestTxn: { failure: [{ requestPut: { key } }] } }] }],
  ['txn', 'read and write', 'majority', { compare: [{ key }], failure: [{ requestDeleteRange: { key } }] }],
  ['compact', 'write all', 'majority', { revision: 2 }],
  ['watch', 'read', 'local', { createRequest: { key } }],
  ['watch', 'write all', 'local', { createRequest: { rangeEnd: key } }],
  ['leaseGrant', 'user', 'majority', { ttl: 60 }],
  ['leaseRevoke', 'write', 'majority', { id: 1n }],
  ['leaseKeepAlive', 'write', 'majority', { id: 1n }],
  ['leaseTimeToLive', 'user', 'majority', { id: 1n }],
  ['leaseTimeToLive', 'read', 'majority', { id: 1n, keys: true }],
  ['leaseLeases', 'user', 'majority', {}],
  ['memberAdd', 'root', 'majority', { peerUrls }],
  ['memberRemove', 'root', 'majority', { id: 2n }],
  ['memberUpdate', 'root', 'majority', { id: 2n, peerUrls }],
  ['memberPromote', 'root', 'majority', { id: 2n }],
  ['memberList', 'nothing', 'local', {}],
  ['memberList', 'nothing', 'majority', { linearizable: true }],
  ['alarm', 'user', 'majority', { action: 'GET' }],
  ['alarm', 'root', 'majority', { action: 'ACTIVATE', alarm: 'NOSPACE' }],
  ['alarm', 'root', 'majority', { action: 'DEACTIVATE', alarm: 'CORRUPT' }],
  ['status', 'nothing', 'local', {}],
  ['defragment', 'root', 'local', {}],
  ['hash', 'root', 'local', {}],
  ['hashKv', 'root', 'local', { revision: 2 }],
  ['snapshot', 'root', 'majority', {}],
  ['moveLeader', 'root', 'local', { targetId: 0x8e9e05c52164694dn }],
  ['downgrade', 'root', 'local', { action: 'CANCEL' }],
  ['authEnable', 'root', 'majority', {}],
  ['authStatus', 'user', 'majority', {}],
  ['authenticate', 'nothing', 'majority', { name: 'spare' }],
  ['userAdd', 'root', 'majority', { name: 'new' }],
  ['userGet', 'root', 'majority', { name: 'spare' }],
  ['userList', 'root', 'majority', {}],
  ['userChangePassword', 'root', 'majority', { name: 'plain', password: 'new' }],
  ['userGrantRole', 'root', 'majority', { user: 'plain', role: 'spare' }],
  ['userRevokeRole', 'root', 'majority', { name: 'spare', role: 'spare' }],
  ['userDelete', 'root', 'majority', { name: 'spare' }],
  ['roleAdd', 'root', 'majority', { name: 'new' }],
  ['roleGet', 'root', 'majority', { role: 'spare' }],
  ['roleList', 'root', 'majority', {}],
  ['roleGrantPermission', 'root', 'majority', { name: 'plain', perm: { key } }],
  ['roleRevokePermission', 'root', 'majority', { role: 'spare', key }],
  ['roleDelete', 'root', 'majority', { role: 'spare' }],
  ['authDisable', 'root', 'majority', {}],
  ['lock', 'read and write', 'majority', { name, lease: 1n }],
  ['unlock', 'write', 'majority', { key }],
  ['campaign', 'read and write', 'majority', { name, lease: 1n }],
  ['proclaim', 'read and write', 'majority', { leader }],
  ['leader', 'read', 'majority', { name }],
  ['observe', 'read', 'majority', { name }],
  ['resign', 'read and write', 'majority', { leader }],
  ['healthCheck', 'nothing', 'local', {}],
  ['healthWatch', 'nothing', 'local', {}],
]

/** A member with authentication, the leader `a/1` with the lease 1, and the key `b`. */
function openMember(options: Partial<V3ApiOptions> = {}, replica = createMemoryReplica()) {
  const users = new Map(Object.keys(roles).map((role) => [role, { hash: 'hash', roles: [role] }]))
  for (const user of ['root', 'admin']) users.set(user, { hash: 'hash', roles: ['root'] })
  loadV3Auth(replica.store, { tokenKey: 'key', revision: 1, users, roles: new Map(Object.entries(roles)) }, 4)
  Object.assign(replica, {
    changeMembers: async () => {
      if (replica.failure !== undefined) throw Object.assign(new Error(), { failure: replica.failure })
    },
  })
  const opened = open(
    {
      passwords: { check: (_user, _password, _hash, _client, settle) => settle('right') },
      hasher: { hash: async (password) => `hash of ${password}`, verify: async () => false },
      ...options,
    },
    replica,
  )
  const at = { timeMs: replica.nowMs() }
  opened.store.apply({ kind: 'lease-grant', id: 1n, ttlSeconds: 60 }, at)
  opened.store.apply({ kind: 'put', key: 'a/1', value: bytes(''), lease: 1n }, at)
  opened.put('b')

  /** The first response of a row's call. */
  async function ask([methodName, , , request]: Row, peer?: HttpPeer, metadata: Record<string, string> = {}) {
    const channel = createLocalChannel(opened.findHandler, peer, (field) => metadata[field])
    const method = etcdMethods[methodName] as Method<unknown, { header?: unknown; cancelReason?: string }>
    if (!method.isStreaming) return channel.call(method, request)
    const stream = await channel.open(method)
    stream.send(request)
    for await (const response of stream) return response
    throw new Error('the stream has ended')
  }
  /** The text with which a call or its watcher is refused; empty if it is not. */
  const refusalOf = (...call: Parameters<typeof ask>): Promise<string> =>
    ask(...call).then(
      ({ cancelReason = '' }) => cancelReason,
      ({ message }) => message,
    )
  /** The methods that are not refused with this text. */
  async function methodsWithout(text: string, peer?: HttpPeer, metadata?: Record<string, string>): Promise<string> {
    const names = new Set<string>()
    for (const row of rows) if (!(await refusalOf(row, peer, metadata)).includes(text)) names.add(row[0])
    return [...names].join(' ')
  }
  return { ...opened, ask, refusalOf, methodsWithout }
}

const titled = (some: readonly Row[]) => some.map((row) => [row[0], row[1], row[2], row] as const)

it('the table has every method', () =>
  expect(new Set(rows.map(([method]) => method))).toEqual(new Set(Object.keys(etcdMethods))))

it.each(titled(rows))('%s needs this right: %s', async (_, right, _source, row) => {
  const { refusalOf, replica } = openMember()
  const { appliedIndex } = replica
  for (const user of usersWith.nothing.filter((one) => !usersWith[right].includes(one)))
    expect(await refusalOf(row, peerNamed(user)), user).toContain(user ? 'permission denied' : 'user name is empty')
  expect(replica.appliedIndex).toBe(appliedIndex)
  for (const user of usersWith[right])
    expect(await refusalOf(row, peerNamed(user)), user).not.toMatch(/permission denied|user name is empty/)
})

it.each(titled(rows))('%s (%s) is refused to a client that the gate limits', async (_, _right, _source, row) => {
  // The gate allows `root` every request, but still has a check for it.
  const { api, refusalOf, replica } = openMember({
    gate: ({ peer }) => (peer.kind === 'tcp' && peer.certificate?.commonName === 'root' ? () => undefined : undefined),
  })
  const expectRefusal = async (): Promise<void> => {
    const { appliedIndex } = replica
    expect(await refusalOf(row, peerNamed('root'))).toContain('permission denied: a client with limited rights')
    expect(replica.appliedIndex).toBe(appliedIndex)
  }
  await expectRefusal()
  await api.authDisable({})
  await expectRefusal()
  expect(await refusalOf(row, peerNamed('admin'))).not.toContain('permission denied')
})

it('a member without a majority answers exactly the calls that are local', async () => {
  const { refusalOf, replica } = openMember()
  replica.failure = 'timeout'
  for (const row of rows)
    expect((await refusalOf(row)).includes('request timed out') ? 'majority' : 'local', row[0]).toBe(row[2])
})

// As in etcd, a member checks a change of membership and a renewal against its own state.
const checkedAfterReadIndex = rows.filter(
  ([method, right, source]) =>
    source === 'majority' && !['nothing', 'user'].includes(right) && !/^member|leaseKeepAlive/.test(method),
)

it.each(titled(checkedAfterReadIndex))(
  '%s is refused if its right (%s) is revoked while the member catches up',
  async (_, _right, _source, row) => {
    const { refusalOf, replica } = openMember()
    const { readIndex } = replica
    const other = open({}, replica).api
    replica.readIndex = (settle) => {
      replica.readIndex = readIndex
      void other.userRevokeRole({ name: 'admin', role: 'root' }).then(() => settle(undefined))
    }
    expect(await refusalOf(row, peerNamed('admin'))).toContain('permission denied')
  },
)

it('an anonymous write is refused if authentication is enabled while the member catches up', async () => {
  const { api, apiOf, replica } = openMember()
  await api.authDisable({})
  const { readIndex } = replica
  replica.readIndex = (settle) => {
    replica.readIndex = readIndex
    void api.authEnable({}).then(() => settle(undefined))
  }
  await expect(apiOf(peerNamed('')).put({ key })).rejects.toThrow('user name is empty')
})

it.each(titled(rows.filter(([method]) => method !== 'downgrade')))(
  "%s (%s, %s) has etcd's header",
  async (method, _right, _source, row) => {
    const { ask, store, replica } = openMember()
    Object.assign(replica, { appliedTerm: 7 })
    const { header } = await ask(row)
    const revision = method.startsWith('member') ? 0 : store.revision
    expect(header).toEqual(
      /defragment|snapshot|moveLeader|health/.test(method)
        ? undefined
        : { clusterId: 0xcdf818194e3a8c32n, memberId: 0x8e9e05c52164694dn, revision, raftTerm: 7 },
    )
  },
)

describe('before its handler,', () => {
  const publicMethods = 'memberList status authenticate healthCheck healthWatch'

  it('an invalid token is refused, also beside the certificate of root', async () => {
    const { methodsWithout } = openMember()
    for (const field of ['token', 'authorization'])
      expect(await methodsWithout('invalid auth token', peerNamed('root'), { [field]: 'x.1' })).toBe(publicMethods)
  })

  it('every call is refused while only v2 has authentication', async () => {
    const { methodsWithout, api } = openMember({ v2Auth: { isEnabled: true } })
    await api.authDisable({})
    expect(await methodsWithout('for v2 only', peerNamed('root'))).toBe('')
  })

  it('a call that requires a leader is refused without one, and only such a call', async () => {
    const { methodsWithout, replica, api } = openMember()
    await api.range({ key }, { metadata: { hasleader: 'true' } })
    replica.leaderId = undefined
    expect(await methodsWithout('etcdserver: no leader', undefined, { hasleader: 'true' })).toBe('')
    await api.range({ key }, { metadata: { hasleader: 'false' } })
  })

  it('a learner refuses all but reads of keys, members and status', async () => {
    const replica = createMemoryReplica()
    Object.defineProperty(replica, 'status', { value: { ...replica.status, voters: ['b2'] } })
    const automatic = open({}, replica).api
    replica.propose(manualLearnerCommand(replica.status.memberId), () => undefined)
    expect(await openMember({}, replica).methodsWithout('not supported for learner')).toBe(
      'range memberList status snapshot healthCheck healthWatch',
    )
    await automatic.put({ key })
  })
})

it('a user may read itself and its own roles', async () => {
  const client = openMember().apiOf(peerNamed('reader'))
  expect((await client.userGet({ name: 'reader' })).roles).toEqual(['reader'])
  expect((await client.roleGet({ role: 'reader' })).perm).toHaveLength(1)
})

it('a read-only transaction takes a read index unless all ranges of both branches are serializable', async () => {
  const { api, replica } = open()
  replica.failure = 'timeout'
  const branches = [[], [true], [false], [true, true], [true, false], [false, true]]
  const rangesOf = (branch: boolean[]) => branch.map((serializable) => ({ requestRange: { key, serializable } }))
  for (const success of branches) {
    for (const failure of branches) {
      const asked = api.txn({ compare: [{ key }], success: rangesOf(success), failure: rangesOf(failure) })
      const isAnswered = await asked.then(Boolean, () => false)
      expect(isAnswered, `[${success}] [${failure}]`).toBe(![...success, ...failure].includes(false))
    }
  }
})

it.each(titled(rows.filter(([method]) => /^(put|deleteRange|compact|leaseGrant|leaseRevoke)$/.test(method))))(
  '%s (%s) tells the replica when its client has left',
  async (method, _right, _source, [, , , request]) => {
    const { findHandler, replica } = open()
    const leaving = new AbortController()
    const seen: unknown[] = []
    replica.v3.submit = (_command, _settle, caller) => {
      seen.push(Reflect.get(Object(caller), 'isGone'))
      leaving.abort()
      seen.push(Reflect.get(Object(caller), 'isGone'))
    }
    const called = createLocalChannel(findHandler).call(
      etcdMethods[method] as typeof etcdMethods.put,
      request as never,
      {
        signal: leaving.signal,
      },
    )
    await expect(called).rejects.toThrow('cancelled')
    expect(seen).toEqual([false, true])
  },
)
