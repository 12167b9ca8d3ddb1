/** The rules of the unary services that the recorded scripts cannot reach on one small member. */
import { type EtcdApi, type EtcdRequestInit, isEtcdError } from '@cluster/etcd-api'
import { describe, expect, it, vi } from 'vitest'
import { all, bytes, nextTurn, open, settle } from './open-api.ts'

const at = { timeMs: 0 }
const key = bytes('a')

/** More keys than one page. They are written in descending order, from `k12099` to `k10000`. */
function openWithPages() {
  const opened = open()
  for (let index = 2099; index >= 0; index -= 1) opened.put(`k${10_000 + index}`)
  return opened
}

describe('a range of more keys than a page', () => {
  it.each<[EtcdRequestInit<'range'>, number, string | undefined]>([
    [{ sortOrder: 'DESCEND' }, 2100, 'k10000'],
    [{ sortOrder: 'ASCEND', sortTarget: 'MOD' }, 2100, 'k10000'],
    [{ countOnly: true }, 0, undefined],
    [{ minModRevision: 52, limit: 2090 }, 2050, 'k12049'],
    [{ maxCreateRevision: 2051 }, 2050, 'k12099'],
  ])('obeys %j', async (options, length, last) => {
    const { kvs, count, more } = await openWithPages().api.range({ ...all, ...options })
    expect([kvs.length, kvs.at(-1)?.key.toString(), count, more]).toEqual([length, last, 2100, false])
  })

  it('reads no further page for a client that has left', async () => {
    const { api, store } = openWithPages()
    const leaving = new AbortController()
    const reads = vi.spyOn(store, 'read')
    const reading = api.range(all, { signal: leaving.signal }).catch(() => undefined)
    while (!reads.mock.calls.some(([request]) => request.kind === 'range' && request.limit)) await nextTurn()
    reads.mockClear()
    leaving.abort()
    await Promise.all([reading, settle()])
    expect(reads).not.toHaveBeenCalled()
  })

  it.each<[string, (api: EtcdApi) => Promise<unknown>]>([
    ['a range', (api) => api.range(all)],
    ['a delete', (api) => api.deleteRange({ ...all, prevKv: true })],
    ['a transaction', (api) => api.txn({ success: [{ requestRange: all }] })],
  ])('is not even counted for %s without the right', async (_, ask) => {
    const { apiOf, api, store } = openWithPages()
    for (const name of ['root', 'u']) await api.userAdd({ name, options: { noPassword: true } })
    await api.userGrantRole({ user: 'root', role: 'root' })
    await api.authEnable({})
    const reads = vi.spyOn(store, 'read')
    const client = apiOf({ kind: 'tcp', address: '', port: 1, certificate: { commonName: 'u', fingerprint256: '' } })
    await expect(ask(client)).rejects.toThrow('permission denied')
    expect(reads).not.toHaveBeenCalled()
  })
})

it('encodes at most 16 MiB of responses in one turn, and as much again in a later one', async () => {
  const { api, put } = open()
  put('a', 1_000_000)
  for (let round = 0; round < 2; round += 1) {
    let doneCount = 0
    const turn = nextTurn()
    const flood = Array.from({ length: 20 }, () => api.range({ key }).then(() => doneCount++))
    await turn
    expect(doneCount).toBe(16)
    await Promise.all([...flood, settle()])
  }
})

describe('Maintenance', () => {
  it('hashes in slices, and frees the history when the client leaves', async () => {
    const { api, put, store } = open()
    for (let index = 0; index < 30; index += 1) put('a', 300_000)
    const leaving = new AbortController()
    const hashing = api.hashKv({}, { signal: leaving.signal }).catch(({ code }) => code)
    for (let turn = 0; turn < 3; turn += 1) await nextTurn()
    store.apply({ kind: 'compact', revision: store.revision }, at)
    expect(store.reclaim()).toBe('blocked')
    leaving.abort()
    for (let turn = 0; turn < 2; turn += 1) await nextTurn()
    expect([await hashing, store.reclaim()]).toEqual(['grpc/cancelled', expect.not.stringMatching('blocked')])
  })

  it('lists the alarms of one type, and raises none without a type', async () => {
    const { api } = open()
    for (const alarm of ['NOSPACE', 'NONE', 'CORRUPT'] as const) await api.alarm({ action: 'ACTIVATE', alarm })
    const list = async (alarm: 'NONE' | 'CORRUPT') => (await api.alarm({ alarm })).alarms.map((one) => one.alarm)
    expect([await list('NONE'), await list('CORRUPT')]).toEqual([['NOSPACE', 'CORRUPT'], ['CORRUPT']])
  })

  it.each<[EtcdRequestInit<'downgrade'>, Parameters<typeof isEtcdError>[1]]>([
    [{ action: 'CANCEL' }, 'noInflightDowngrade'],
    [{ version: 'three' }, 'wrongDowngradeVersionFormat'],
    [{ version: '3.4.0.1' }, 'wrongDowngradeVersionFormat'],
    [{ action: 'ENABLE', version: '3.4.0' }, 'invalidDowngradeTargetVersion'],
    [{ version: '3.4' }, 'invalidDowngradeTargetVersion'],
  ])('refuses the downgrade %j', (request, name) =>
    expect(open().api.downgrade(request)).rejects.toSatisfy((error) => isEtcdError(error, name)),
  )
})

describe('MoveLeader', () => {
  function openWithSecondVoter() {
    const clock = { nowMs: 0 }
    const opened = open({ monotonicMs: () => clock.nowMs })
    const { replica } = opened
    const { status } = replica
    const { memberId } = status
    Object.defineProperty(replica, 'status', {
      get: () => ({
        ...status,
        voters: [memberId, 'b2'],
        leaderId: replica.leaderId,
        isLeader: replica.leaderId === memberId,
      }),
    })
    const transfers = vi.spyOn(replica, 'transferLeadership').mockImplementation(() => undefined)
    return { ...opened, clock, transfers }
  }

  it('answers when the target leads, and is refused by a follower', async () => {
    const { api, replica, transfers, fireTimers } = openWithSecondVoter()
    const moving = api.moveLeader({ targetId: 0xb2n })
    expect(await Promise.race([moving, settle()])).toBeUndefined()
    expect(transfers.mock.calls).toEqual([['b2']])
    replica.leaderId = 'b2'
    fireTimers()
    await moving
    await expect(api.moveLeader({ targetId: 0xb2n })).rejects.toThrow('not leader')
  })

  it('times out after three election timeouts', async () => {
    const { api, clock, fireTimers } = openWithSecondVoter()
    const moving = api.moveLeader({ targetId: 0xb2n })
    await settle()
    clock.nowMs = 3001
    fireTimers()
    await expect(moving).rejects.toThrow('request timed out')
  })
})

describe('Cluster', () => {
  it('refuses an invalid peer URL', () =>
    expect(open().api.memberAdd({ peerUrls: ['nothing'] })).rejects.toThrow('given member URLs are invalid'))

  it('reports a change that was not committed with the reason', async () => {
    const { api, replica } = open()
    vi.spyOn(replica, 'changeMembers').mockRejectedValue(Object.assign(new Error(), { failure: 'stopped' }))
    await expect(api.memberRemove({ id: 1n })).rejects.toThrow('server stopped')
  })
})

describe('Auth', () => {
  const long = 'x'.repeat(1025)
  const grant = (perm: NonNullable<EtcdRequestInit<'roleGrantPermission'>['perm']>) => (api: EtcdApi) =>
    api.roleGrantPermission({ name: 'r', perm })

  it.each<[string, (api: EtcdApi) => Promise<unknown>, string]>([
    [
      'a hash that is not bcrypt',
      (api) => api.userAdd({ name: 'u', hashedPassword: btoa('x') }),
      'invalid auth management',
    ],
    [
      'a hash whose cost would block logins',
      (api) => api.userAdd({ name: 'u', hashedPassword: btoa(`$2a$15$${'a'.repeat(53)}`) }),
      'invalid auth management',
    ],
    ['a role without a name', (api) => api.roleAdd({}), 'role name is empty'],
    ['a second role of one name', (api) => api.roleAdd({ name: 'r' }), 'already exists'],
    ['a long name of a role', (api) => api.roleAdd({ name: long }), 'request is too large'],
    ['a login with a long name', (api) => api.authenticate({ name: long }), 'authentication failed'],
    ['a login with a long password', (api) => api.authenticate({ name: 'u', password: long }), 'authentication failed'],
    ['a grant without a permission', (api) => api.roleGrantPermission({ name: 'r' }), 'permission not given'],
    ['a permission without a key', grant({}), 'invalid auth management'],
    ['a permission that ends before its key', grant({ key: bytes('b'), rangeEnd: key }), 'invalid auth management'],
  ])('refuses %s', async (_, ask, message) => {
    const { api } = open()
    await api.roleAdd({ name: 'r' })
    await expect(ask(api)).rejects.toThrow(message)
  })

  it('stores a given hash as it is', async () => {
    const hash = `$2a$04$${'a'.repeat(53)}`
    const { api, replica } = open()
    await api.userAdd({ name: 'u', hashedPassword: btoa(hash) })
    expect(replica.store.valueOf('/3/auth')).toContain(hash)
  })

  it('writes nothing for a change that changes nothing, or whose client has left', async () => {
    const { api, replica } = open()
    const { appliedIndex } = replica
    await api.authDisable({})
    const leaving = new AbortController()
    const { readIndex } = replica
    replica.readIndex = (onIndex) => {
      leaving.abort()
      readIndex(onIndex)
    }
    await expect(api.roleAdd({ name: 'r' }, { signal: leaving.signal })).rejects.toThrow('cancelled')
    await settle()
    expect(replica.appliedIndex).toBe(appliedIndex)
  })
})

describe('Lock and Election', () => {
  const name = bytes('e')

  async function openWithHolder() {
    const opened = open()
    for (const id of [1n, 2n]) await opened.api.leaseGrant({ id, ttl: 60 })
    return { ...opened, holder: await opened.api.lock({ name, lease: 1n }) }
  }

  it('deletes the key of a waiter that has left', async () => {
    const { api, store } = await openWithHolder()
    const leaving = new AbortController()
    const waiting = api.lock({ name, lease: 2n }, { signal: leaving.signal }).catch(() => undefined)
    await settle()
    expect(store.stats.keys).toBe(2)
    leaving.abort()
    await Promise.all([waiting, settle()])
    expect(store.stats.keys).toBe(1)
  })

  it('gives the lock to a waiter whose watch was overtaken by a compaction', async () => {
    const { api, store, put, holder } = await openWithHolder()
    const { watch } = store
    vi.spyOn(store, 'watch').mockImplementationOnce((request, wake) => {
      store.apply({ kind: 'delete-range', key: holder.key.toString() }, at)
      put('other')
      store.apply({ kind: 'compact', revision: store.revision }, at)
      return watch(request, wake)
    })
    expect((await api.lock({ name, lease: 2n })).key).toEqual(bytes('e/2'))
  })

  it('tells an observer of an election without candidates about the first one, and then about its successor', async () => {
    const { api } = open()
    for (const id of [1n, 2n]) await api.leaseGrant({ id, ttl: 60 })
    const stream = await api.observe()
    const leaders = stream[Symbol.asyncIterator]()
    stream.send({ name })
    await settle()
    const { leader } = await api.campaign({ name, lease: 1n })
    // The first candidate is gone before the observer could list the keys again.
    await api.resign({ leader })
    await api.campaign({ name, lease: 2n })
    for (const lease of [1n, 2n]) expect((await leaders.next()).value).toMatchObject({ kv: { lease } })
  })

  it('takes no proclamation for a key that does not exist', async () => {
    const { api } = open()
    await expect(api.proclaim({ leader: { name, key: bytes('e/1'), rev: 0 } })).rejects.toThrow('not leader')
  })
})
