/** What a member without a majority answers, in virtual time. */
import { createElection, follow, type Kv, withLock } from '@cluster/kv'
import { createManualClock } from '@cluster/testing'
import { describe, expect, it, onTestFinished } from 'vitest'
import { createEmbeddedKv } from '../src/embedded.ts'
import type { Replica } from '../src/replica/replica.ts'
import { createCluster, ids } from './local-cluster.ts'

const codeOf = (promise: Promise<unknown>): Promise<unknown> =>
  promise.then(
    () => 'no error',
    (error) => error.code,
  )

async function open(role: string) {
  const cluster = createCluster()
  const { settle, until, network } = cluster
  const members = await settle(Promise.all(ids.map((id) => cluster.start(id))))
  const closing = new AbortController()
  onTestFinished(async () => {
    closing.abort()
    await settle(Promise.all(members.map((member) => member.close(0))))
  })
  const member = await until(() => members.find(({ status }) => status.isLeader === (role === 'leader')))
  const shared = { closed: closing.signal, failure: () => undefined, entryBytesMax: 4096, timers: cluster.clock.timers }
  const kvOf = (replica: Replica) => createEmbeddedKv({ ...shared, replica })
  const { memberId } = member.status
  const clock = createManualClock()
  return {
    ...cluster,
    ...kvOf(member),
    member,
    other: kvOf(members.find((one) => one !== member) ?? member).kv,
    signal: closing.signal,
    /** The clock of locks and `follow`, which keeps up with the cluster's while `wait` runs. */
    clock,
    async wait<T>(promise: Promise<T>): Promise<T> {
      let isSettled = false
      const done = (): void => {
        isSettled = true
      }
      promise.then(done, done)
      for (let waitedMs = 0; !isSettled; waitedMs += 50) {
        if (waitedMs > 30_000) throw new Error('the call does not end')
        await cluster.pass(50)
        await clock.advance(50)
      }
      return promise
    },
    cutOff: (): void => {
      network.passes = ({ from, to }) => from !== memberId && to !== memberId
    },
    heal: (): void => {
      network.passes = () => true
    },
  }
}

describe.each(['follower', 'leader'])('a %s that is cut off', (role) => {
  it('answers no call from its old copy, except a local read', async () => {
    const { kv, localKv, other, wait, cutOff, heal, signal } = await open(role)
    await wait(Promise.all([kv.put('/dir/key', 'old'), kv.put('/dir/short', 'x', { ttlSeconds: 1 })]))
    const { revision } = await wait(kv.range('/dir'))
    cutOff()
    const firstEvents = (after: number) => kv.watch('/dir', after, signal)[Symbol.asyncIterator]().next()
    const reads = [
      kv.get('/dir/key'),
      kv.get('/dir/short'),
      kv.range('/dir'),
      kv.deletePrefix('/'),
      kv.put('/dir/key', 'x', { onlyIf: { kind: 'value', value: '' } }),
      kv.put('/dir/key', 'x', { onlyIf: { kind: 'revision', revision: 0 } }),
      kv.put('/dir', 'x', { onlyIf: { kind: 'present' } }),
      kv.delete('/dir/key', { onlyIf: { kind: 'absent' } }),
      kv.delete('/dir/key', { onlyIf: { kind: 'value', value: '' } }),
      firstEvents(revision),
      firstEvents(revision + 1),
      createElection(kv, '/dir/leader').leader(),
      withLock(kv, '/dir/lock', { waitMs: 0 }, () => undefined),
    ].map(codeOf)
    const writes = [kv.put('/lost', 'x'), kv.delete('/lost'), kv.deletePrefix('/lost')].map(codeOf)
    expect(await wait(Promise.all(reads))).toEqual(reads.map(() => 'kv/unavailable'))
    expect(await wait(Promise.all(writes))).toEqual(writes.map(() => 'kv/timeout'))
    await wait(other.put('/dir/key', 'new'))
    expect((await localKv.range('/dir')).entries.map(({ value }) => value)).toEqual(['old', 'x'])
    heal()
    expect((await wait(kv.range('/dir'))).entries.map(({ value }) => value)).toEqual(['new'])
  })

  it('reports the outage to follow, and the new keys when it is back', async () => {
    const { kv, other, wait, cutOff, heal, clock, signal } = await open(role)
    const updates = follow(kv, '/dir', { clock, signal })
    expect((await wait(updates.next())).value).toMatchObject({ kind: 'view' })
    cutOff()
    expect((await wait(updates.next())).value).toMatchObject({ kind: 'unavailable', error: { code: 'kv/unavailable' } })
    await wait(other.put('/dir/key', 'new'))
    heal()
    expect((await wait(updates.next())).value).toMatchObject({ resync: true, changedKeys: new Set(['/dir/key']) })
  })

  it('ends its leadership before another member wins the election, and tells its observers', async () => {
    const { kv, other, wait, cutOff, heal, clock, signal } = await open(role)
    const electionOn = (store: Kv) => createElection(store, '/election/leader', { ttlSeconds: 4, clock })
    const first = await wait(electionOn(kv).campaign('first'))
    const updates = electionOn(kv).observe({ signal })
    expect((await wait(updates.next())).value).toMatchObject({ kind: 'leader', value: 'first' })
    const campaign = electionOn(other).campaign('second')
    const wasOver = campaign.then(() => first.signal.aborted)
    cutOff()
    expect(await wait(wasOver)).toBe(true)
    expect(first.signal.reason).toMatchObject({ code: 'kv/lock-lost' })
    expect((await campaign).token).toBeGreaterThan(first.token)
    expect((await wait(updates.next())).value).toMatchObject({ kind: 'unavailable' })
    heal()
    expect((await wait(updates.next())).value).toMatchObject({ kind: 'leader', value: 'second' })
    await wait((await campaign).close())
  })

  it('loses a lock before another member gets it', async () => {
    const { kv, other, wait, cutOff, clock } = await open(role)
    const options = { ttlSeconds: 4, clock }
    let wasOver: Promise<boolean> | undefined
    const first = withLock(kv, '/locks/job', options, async ({ signal }) => {
      cutOff()
      wasOver = withLock(other, '/locks/job', options, () => signal.aborted)
      await wasOver
    })
    expect(await wait(codeOf(first))).toBe('kv/lock-lost')
    expect(await wasOver).toBe(true)
  })
})

it('a follower that lags behind waits with a read, and with a watch from a revision of another member', async () => {
  const { kv, localKv, other, member, network, wait, pass, heal, signal } = await open('follower')
  network.passes = ({ type, to }) => type !== 'append-entries' || to !== member.status.memberId
  await wait(other.put('/dir/key', 'first'))
  const { revision } = await wait(other.range('/dir'))
  const read = kv.get('/dir/key')
  const events = kv.watch('/dir', revision, signal)[Symbol.asyncIterator]().next()
  await pass(200)
  expect(await localKv.get('/dir/key')).toBeUndefined()
  heal()
  expect(await wait(read)).toMatchObject({ value: 'first' })
  await wait(other.put('/dir/key', 'second'))
  expect((await wait(events)).value).toMatchObject([{ value: 'second' }])
})

it('a read ends when its signal fires', async () => {
  const { kv, cutOff, pass } = await open('follower')
  cutOff()
  const caller = new AbortController()
  const read = codeOf(kv.get('/key', caller.signal))
  await pass(50)
  caller.abort()
  expect(await read).toBe('kv/aborted')
})

it('more reads at once than the replica lets wait all succeed', async () => {
  const { kv, wait } = await open('follower')
  expect(await wait(Promise.all(Array.from({ length: 20_000 }, () => kv.get('/key'))))).toHaveLength(20_000)
})

it('local reads and an idle local watch ask no other member, and no read appends to the log', async () => {
  const { kv, localKv, member, network, wait, pass, signal } = await open('follower')
  await pass(500)
  const { appliedIndex } = member
  let requests = 0
  network.passes = ({ type }) => {
    if (type === 'forward-read') requests += 1
    return true
  }
  const watchOn = async (store: Kv) =>
    store
      .watch('/dir', (await store.range('/dir')).revision, signal)
      [Symbol.asyncIterator]()
      .next()
  void watchOn(localKv)
  await localKv.get('/key')
  await pass(3000)
  expect(requests).toBe(0)
  void watchOn(kv)
  await wait(kv.get('/key'))
  await pass(3000)
  expect(requests).toBeGreaterThan(2)
  expect(member.appliedIndex).toBe(appliedIndex)
})
