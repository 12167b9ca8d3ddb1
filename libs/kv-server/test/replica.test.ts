/** The numbers in names of tests are those of docs/rules/raft.md. */
import { isStoreFullError } from '@cluster/kv/internal'
import type { StoreCommand } from '@cluster/kv-store'
import { createMemoryDisk, type MemoryDisk } from '@cluster/testing/memory-disk'
import { describe, expect, it } from 'vitest'
import { createEmbeddedKv } from '../src/embedded.ts'
import type { ProposalResult } from '../src/replica/replica.ts'
import type { RunningReplica } from '../src/replica/store-replica.ts'
import { createTestClock, openLocalReplica, propose, set } from './local-replica.ts'

const newDisk = (): MemoryDisk => createMemoryDisk(['/data'])
const turns = async (count: number): Promise<void> => {
  for (let turn = 0; turn < count; turn++) await new Promise((resolve) => setImmediate(resolve))
}
const until = async (holds: () => boolean): Promise<void> => {
  for (let turn = 0; !holds(); turn++) {
    if (turn > 10_000) throw new Error('it does not come to hold')
    await turns(1)
  }
}
const failureOf = (settled: ProposalResult): string => (settled.kind === 'failed' ? settled.failure : settled.kind)
const stored = (replica: RunningReplica, key: string): string | undefined => replica.store.valueOf(`/1/${key}`)

describe('time', () => {
  it('§11.1 ends what is over by the clock that only grows, whatever the wall clock shows', async () => {
    const clock = createTestClock()
    const replica = await openLocalReplica({ disk: newDisk(), origin: 1, clock })
    await propose(replica, set('a', 'x', replica.nowMs() + 10_000))
    clock.wallMs += 86_400_000
    clock.pass(9000)
    await turns(20)
    expect(stored(replica, 'a')).toBe('x')
    clock.wallMs -= 30 * 86_400_000
    clock.pass(1600)
    await until(() => stored(replica, 'a') === undefined)
    await replica.close(20)
  })

  it('§11.7 never goes back across a restart, when the wall clock does', async () => {
    const disk = newDisk()
    const clock = createTestClock()
    const first = await openLocalReplica({ disk, origin: 1, clock })
    clock.pass(60_000)
    await propose(first, set('a', 'x', first.nowMs() + 5000))
    const lastMs = first.nowMs()
    await first.close(20)
    const behind = createTestClock(clock.wallMs - 3_600_000)
    const second = await openLocalReplica({ disk, origin: 2, clock: behind })
    expect(second.nowMs()).toBeGreaterThanOrEqual(lastMs)
    behind.pass(4000)
    await turns(20)
    expect(stored(second, 'a')).toBe('x')
    behind.pass(2000)
    await until(() => stored(second, 'a') === undefined)
    await second.close(20)
  })

  it('goes on from a snapshot too', async () => {
    const disk = newDisk()
    const clock = createTestClock()
    const first = await openLocalReplica({ disk, origin: 1, clock, limits: { entriesKept: 0 } })
    await propose(first, set('a', 'x'))
    clock.pass(60_000)
    await first.snapshot()
    const lastMs = first.nowMs()
    await first.close(20)
    const second = await openLocalReplica({ disk, origin: 2, clock: createTestClock(clock.wallMs - 3_600_000) })
    expect(second.nowMs()).toBeGreaterThanOrEqual(lastMs)
    await second.close(20)
  })

  it('writes nothing while nothing has a deadline', async () => {
    const clock = createTestClock()
    const replica = await openLocalReplica({ disk: newDisk(), origin: 1, clock })
    await propose(replica, set('a', 'x'))
    const { appliedIndex } = replica
    clock.pass(60_000)
    await turns(20)
    expect(replica.appliedIndex).toBe(appliedIndex)
    await replica.close(20)
  })
})

describe('a disk', () => {
  it('that is full refuses writes and takes deletes, and takes writes again when there is room', async () => {
    const disk = newDisk()
    const clock = createTestClock()
    const replica = await openLocalReplica({ disk, origin: 1, clock })
    await propose(replica, set('a', 'x'))
    disk.capacityBytes = 1e9
    disk.capacityBytes -= disk.freeBytes('/') - 16_384
    clock.pass(2000)
    await turns(5)
    await propose(replica, { kind: 'delete', path: '/1/a', isDirectory: false, isRecursive: false })
    clock.pass(2000)
    await turns(5)
    expect(failureOf(await propose(replica, set('b', 'x')))).toBe('no-space')
    const closed = new AbortController().signal
    const { kv } = createEmbeddedKv({ replica, closed, failure: () => undefined, entryBytesMax: 8192 })
    await expect(kv.put('/b', 'x')).rejects.toSatisfy(isStoreFullError)
    // What a member says of itself at each start goes through.
    const ofItself: StoreCommand = { kind: 'update', path: '/0', value: 'x', deadlineMs: undefined, isRefresh: false }
    expect(failureOf(await propose(replica, { ...ofItself, path: '/0/members/a1/attributes' }))).toBe('applied')
    disk.capacityBytes = 1e9
    clock.pass(2000)
    await turns(5)
    clock.pass(2000)
    await turns(5)
    expect(failureOf(await propose(replica, set('b', 'x')))).toBe('applied')
    await replica.close(20)
  })

  it('says in the log when its room is lost and when it is regained, once each', async () => {
    const disk = newDisk()
    const clock = createTestClock()
    const said: string[] = []
    const say = (message: string): void => void said.push(message)
    const log = { debug: say, info: say, warn: say, error: say }
    const replica = await openLocalReplica({ disk, origin: 1, clock, log })
    const later = async (): Promise<void> => {
      clock.pass(2000)
      await turns(5)
    }
    const full = /^the disk is full/
    const free = /^the disk has room again/
    for (const outcome of ['applied', 'no-space', 'applied']) {
      disk.capacityBytes = 1e9
      if (outcome === 'no-space') disk.capacityBytes -= disk.freeBytes('/') - 16_384
      // Nobody writes meanwhile: it looks by itself.
      for (let count = 0; count < 6; count++) await later()
      expect(replica.status.hasRoom).toBe(outcome === 'applied')
      for (let count = 0; count < 3; count++) expect(failureOf(await propose(replica, set('a', 'x')))).toBe(outcome)
    }
    expect(said.filter((one) => full.test(one) || free.test(one))).toEqual([
      expect.stringMatching(full),
      expect.stringMatching(free),
    ])
    await replica.close(20)
  })

  it('that fails ends everything: who waits is told, nobody is acknowledged after', async () => {
    const disk = newDisk()
    const errors: Error[] = []
    const replica = await openLocalReplica({ disk, origin: 1, onFatal: (error) => errors.push(error) })
    disk.onOperation = ({ kind }) => (kind === 'sync' ? { kind: 'error', code: 'EIO' } : undefined)
    expect(failureOf(await propose(replica, set('a', 'x')))).toBe('stopped')
    expect(failureOf(await propose(replica, set('b', 'x')))).toBe('stopped')
    expect(errors).toMatchObject([{ code: 'wal/broken' }])
    expect([stored(replica, 'a'), stored(replica, 'b')]).toEqual([undefined, undefined])
    await replica.close(20)
  })

  it('without room for a snapshot costs the snapshot, and nothing else', async () => {
    const disk = newDisk()
    const replica = await openLocalReplica({ disk, origin: 1, limits: { entryCount: 5 } })
    disk.onOperation = ({ path }) => (path.includes('snapshot') ? { kind: 'error', code: 'ENOSPC' } : undefined)
    for (let count = 0; count < 20; count++) await propose(replica, set(`k${count}`, 'x'))
    await turns(50)
    expect(failureOf(await propose(replica, set('after', 'x')))).toBe('applied')
    await replica.close(20)
  })
})

describe('proposals', () => {
  it('§10.10 §12 are refused beyond the limit, when they are too large, and after the close', async () => {
    const replica = await openLocalReplica({ disk: newDisk(), origin: 1 })
    const settled: string[] = []
    for (let count = 0; count < 16_390; count++) {
      replica.propose(set(`k${count % 10}`, 'x'), (one) => settled.push(failureOf(one)))
    }
    expect(settled).toEqual(new Array(6).fill('too-many'))
    await until(() => settled.length === 16_390)
    expect(settled.filter((one) => one === 'applied').length).toBe(16_384)
    expect(failureOf(await propose(replica, set('large', 'x'.repeat(9000))))).toBe('too-large')
    await replica.close(20)
    expect(failureOf(await propose(replica, set('late', 'x')))).toBe('stopped')
  })

  it('§10.4: that throw while they are encoded fail alone, at once or behind others that wait for room', async () => {
    const replica = await openLocalReplica({ disk: newDisk(), origin: 1 })
    const settled = new Map<string, string>()
    const write = (key: string, command: StoreCommand): void =>
      replica.propose(command, (one) => void settled.set(key, failureOf(one)))
    const unencodable = (key: string): StoreCommand => {
      const command = set(key, 'x')
      return Object.defineProperty({ ...command }, 'value', {
        get: () => {
          throw new Error('no value')
        },
      })
    }
    write('first', unencodable('first'))
    expect([...settled]).toEqual([['first', 'not-encodable']])
    // Number, list and object, as a program without types may hand them in.
    for (const value of ['5', '["x"]', '{"length":3}']) write(value, set('wrong', JSON.parse(value)))
    // More than the ring of proposals holds.
    for (let count = 0; count < 40; count++) {
      if (count % 10 === 5) write(`bad ${count}`, unencodable('a'))
      else write(`good ${count}`, set('a', `${count} ${'x'.repeat(5000)}`))
    }
    await until(() => settled.size === 44)
    for (const [key, outcome] of settled)
      expect([key, outcome]).toEqual([key, key.startsWith('good') ? 'applied' : 'not-encodable'])
    expect(stored(replica, 'a')).toMatch(/^39 x/)
    expect(stored(replica, 'wrong')).toBeUndefined()
    expect(failureOf(await propose(replica, set('after', 'x')))).toBe('applied')
    await replica.close(20)
  })

  it('whose asker throws when he is told do not end the store', async () => {
    const clock = createTestClock()
    const errors: Error[] = []
    const replica = await openLocalReplica({
      disk: newDisk(),
      origin: 1,
      clock,
      onFatal: (error) => errors.push(error),
    })
    const thrower = (): void => {
      throw new Error('not mine')
    }
    replica.propose(set('a', '1'), thrower)
    expect(failureOf(await propose(replica, set('b', '1')))).toBe('applied')
    replica.propose(set('a', '2'), thrower)
    const late = propose(replica, set('b', '2'))
    clock.pass(8000)
    expect(failureOf(await late)).toBe('timeout')
    expect(failureOf(await propose(replica, set('b', '3')))).toBe('applied')
    expect([stored(replica, 'a'), errors]).toEqual(['1', []])
    await replica.close(20)
  })

  it('§10.6 are answered in the order and the turn in which they are applied', async () => {
    const replica = await openLocalReplica({ disk: newDisk(), origin: 1 })
    const seen: string[] = []
    for (let count = 0; count < 100; count++) {
      replica.propose(set('a', `${count}`), () => seen.push(stored(replica, 'a') ?? 'nothing'))
    }
    await until(() => seen.length === 100)
    expect(seen).toEqual(Array.from({ length: 100 }, (_, count) => `${count}`))
    await replica.close(20)
  })

  it('wait no longer than their time, and are not applied if they had not reached the log by then', async () => {
    const clock = createTestClock()
    const replica = await openLocalReplica({ disk: newDisk(), origin: 1, clock })
    const answer = propose(replica, set('a', 'x'))
    clock.pass(8000)
    expect(failureOf(await answer)).toBe('timeout')
    expect((await propose(replica, set('b', 'x'))).kind).toBe('applied')
    expect(stored(replica, 'a')).toBeUndefined()
    await replica.close(20)
  })
})

describe('snapshots', () => {
  it('§6.1 §10.7 are taken while writes go on, and what they hold and the log after them is everything', async () => {
    const disk = newDisk()
    const first = await openLocalReplica({ disk, origin: 1, limits: { entryCount: 50, entriesKept: 10 } })
    for (let round = 0; round < 20; round++) {
      await Promise.all(Array.from({ length: 20 }, (_, at) => propose(first, set(`k${round}-${at}`, `${round}`))))
    }
    await first.close(100)
    expect(disk.list('/data/store/snapshots').length).toBeGreaterThan(0)
    const second = await openLocalReplica({ disk, origin: 2 })
    expect(second.opened.snapshot?.index).toBeGreaterThan(50)
    expect(second.store.childrenOf('/1')?.length).toBe(400)
    await second.close(20)
  })

  it.each([
    { restMs: 60_000, afterRest: 2 },
    { restMs: 0, afterRest: 6 },
  ])('rest $restMs ms between two, however many entries come', async ({ restMs, afterRest }) => {
    const disk = newDisk()
    const clock = createTestClock()
    const replica = await openLocalReplica({ disk, origin: 1, clock, limits: { entryCount: 5, restMs } })
    const written = new Set<string>()
    const write = async (count: number): Promise<void> => {
      for (let at = 0; at < count; at++) await propose(replica, set(`k${at}`, 'x'))
      await turns(100)
      for (const name of disk.list('/data/store/snapshots')) if (name.endsWith('.snapshot')) written.add(name)
    }
    await write(10)
    await write(10)
    clock.pass(60_000)
    await write(10)
    expect(written.size).toBe(afterRest)
    await replica.close(20)
  })

  it('that fail are a problem of the member until one is written', async () => {
    const clock = createTestClock()
    const sound = newDisk()
    let isBroken = false
    const disk: MemoryDisk = {
      ...sound,
      rename: (from, to) => {
        if (isBroken) throw new Error('no space')
        sound.rename(from, to)
      },
    }
    const replica = await openLocalReplica({ disk, origin: 1, clock })
    const passSeconds = async (count: number): Promise<void> => {
      for (let second = 0; second < count; second++) {
        clock.pass(1000)
        await turns(5)
      }
    }
    await propose(replica, set('a', 'x'))
    isBroken = true
    await replica.snapshot()
    isBroken = false
    await passSeconds(31)
    expect(replica.status.problems).toEqual([expect.stringMatching(/^the last snapshot failed.*no space/)])
    await propose(replica, set('b', 'x'))
    await turns(100)
    await passSeconds(5)
    expect(replica.status.problems).toEqual([])
    await replica.close(20)
  })

  it('do not rest when the log has grown by many bytes', async () => {
    const disk = newDisk()
    const limits = { entryCount: 5, restMs: 60_000, logBytes: 4000 }
    const replica = await openLocalReplica({ disk, origin: 1, limits })
    for (let round = 0; round < 3; round++) {
      for (let at = 0; at < 10; at++) await propose(replica, set(`k${at}`, 'x'.repeat(1000)))
      await turns(100)
    }
    const names = disk.list('/data/store/snapshots')
    expect(names.filter((name) => name.endsWith('.snapshot')).length).toBe(2)
    // 30 writes, after the entry that founds the cluster and the one that begins the term.
    expect(replica.appliedIndex).toBe(32)
    await replica.close(20)
  })
})

it('trap 18: a read in the same batch as a deletion sees it', async () => {
  const replica = await openLocalReplica({ disk: newDisk(), origin: 1 })
  const [, , read] = await Promise.all([
    propose(replica, set('a', 'x')),
    propose(replica, { kind: 'delete', path: '/1/a', isDirectory: false, isRecursive: false }),
    propose(replica, { kind: 'get', path: '/1/a', isRecursive: false, isSorted: false }),
  ])
  expect(read).toMatchObject({ outcome: { kind: 'refused', code: 100 } })
  await replica.close(20)
})

it('§11.5 §11.6 trap 25, trap 37: renewals are in the log; a late one fails, and the next holder has a higher index', async () => {
  const replica = await openLocalReplica({ disk: newDisk(), origin: 1 })
  const after = (hours: number): number => replica.nowMs() + hours * 3_600_000
  const renew = (hours: number) =>
    propose(replica, { kind: 'update', path: '/1/lock', value: '', deadlineMs: after(hours), isRefresh: true })
  const expire = (hours: number) => propose(replica, { kind: 'sync', timeMs: after(hours) })
  await propose(replica, set('lock', 'first', after(1)))
  await Promise.all([renew(3), expire(2)])
  expect(stored(replica, 'lock')).toBe('first')
  const [, late] = await Promise.all([expire(4), renew(5)])
  expect(late).toMatchObject({ outcome: { kind: 'refused', code: 100 } })
  expect(await propose(replica, set('lock', 'second'))).toMatchObject({ outcome: { event: { index: 4 } } })
  await replica.close(20)
})
