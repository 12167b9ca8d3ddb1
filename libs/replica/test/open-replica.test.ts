import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type BuiltEntries, buildEntries } from '@cluster/testing/support/build-entries'
import { freePort } from '@cluster/testing/support/free-port'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest'
import { type OpenReplicaOptions, openReplica, type StateMachine } from '../src/index.ts'

let built: BuiltEntries
let folder: string
const closers: (() => Promise<void>)[] = []
beforeAll(async () => {
  built = await buildEntries(import.meta.url, { worker: '../src/worker.ts' })
})
afterAll(() => built[Symbol.asyncDispose]())
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'replica-'))
})
afterEach(async () => {
  await Promise.all(closers.splice(0).map((close) => close()))
  await rm(folder, { recursive: true })
})

const freeUrl = async (): Promise<string> => `http://127.0.0.1:${await freePort()}`

type Options = Partial<OpenReplicaOptions<unknown, number>>

/** A list of everything that was applied, with one part for each line in its snapshots. */
async function openJournal(id: string, members: Record<string, string>, options: Options = {}) {
  const lines: unknown[] = []
  const failures: Error[] = []
  const machine: StateMachine<unknown, number> = {
    apply: (line) => {
      if (line === 'poison') throw new Error('a bug in apply')
      return lines.push(line)
    },
    *snapshot() {
      for (const line of [...lines]) yield Buffer.from(JSON.stringify(line))
    },
    restore: async (parts) => {
      const restored: unknown[] = []
      for await (const part of parts) restored.push(JSON.parse(Buffer.from(part).toString()))
      lines.splice(0, lines.length, ...restored)
    },
    deadlines: { nextMs: () => (lines.at(-1) === 'lease' ? 0 : undefined), commandAt: () => 'expired' },
  }
  const replica = await openReplica({
    id,
    members,
    machine,
    directory: join(folder, id),
    segmentSizeBytes: 65_536,
    proposalTimeoutMs: 120_000,
    onFatal: (error) => failures.push(error),
    ...options,
  })
  closers.push(replica.close)
  return Object.assign(replica, { lines, failures })
}

describe.each(['workers', 'one thread'])('with %s', (threads) => {
  const open = (id: string, members: Record<string, string>, options?: Options) =>
    openJournal(id, members, { workerFile: threads === 'workers' ? built.file('worker') : undefined, ...options })

  it('lets timers fire while the only member is asked to catch up in a loop', async () => {
    const only = await open('a', { a: await freeUrl() })
    await only.catchUp()
    let hasFired = false
    setTimeout(() => {
      hasFired = true
    })
    for (let count = 0; count < 1_000_000 && !hasFired; count += 1) await only.catchUp()
    expect(hasFired).toBe(true)
  })

  it('tells listeners of applied entries and of a new leader', async () => {
    const members = { a: await freeUrl(), b: await freeUrl(), c: await freeUrl() }
    const applied = new Map<string, number>()
    const leaders = new Map<string, string | undefined>()
    const listeners = (id: string): Options => ({
      onApplied: (index) => void applied.set(id, index),
      onLeaderChange: (leaderId) => void leaders.set(id, leaderId),
    })
    const all = await Promise.all(Object.keys(members).map((id) => open(id, members, listeners(id))))
    const leader = await vi.waitUntil(() => all.find(({ status }) => status.isLeader), { timeout: 30_000 })
    const follower = all.find((one) => one !== leader) ?? leader
    const { memberId } = follower.status
    const before = applied.get(memberId) ?? 0
    await leader.propose('x')
    await follower.catchUp()
    expect(follower.lines).toEqual(['x'])
    expect(applied.get(memberId)).toBeGreaterThan(before)
    await leader.close()
    const successors = Object.keys(members).filter((id) => id !== leader.status.memberId)
    await expect.poll(() => leaders.get(memberId), { timeout: 30_000 }).toBeOneOf(successors)
  })

  it('a new member gets the snapshot and what came behind it, and ends when it is removed', async () => {
    const [a, b] = [await freeUrl(), await freeUrl()]
    const before = await openJournal('a', { a })
    await Promise.all([1, 2, 3].map((amount) => before.propose(amount)))
    await Promise.all([before.snapshot(), before.propose(4)])
    await before.close()
    const first = await open('a', { a })
    await first.addMember({ id: 'b', url: b })
    const second = await open('b', { a, b }, { joins: first.status.clusterId })
    expect(second.lines).toEqual([1, 2, 3, 4])
    expect(second.members).toEqual([
      { id: 'a', url: a, hasStarted: true },
      { id: 'b', url: b, hasStarted: true },
    ])
    await first.removeMember('b')
    await expect.poll(() => second.failures).toMatchObject([{ code: 'replica/removed' }])
    await expect(first.addMember({ id: 'b', url: b })).rejects.toThrow('it was removed')
    expect(await first.propose(5)).toBe(5)
  })

  it('the directory of another member is refused, and port and directory are free again', async () => {
    const url = await freeUrl()
    await (await openJournal('a', { a: url })).close()
    await expect(open('b', { b: url }, { directory: join(folder, 'a') })).rejects.toMatchObject({
      code: 'replica/wrong-identity',
    })
    await open('a', { a: url })
  })
})

it('a member that is forced to go on alone keeps its data, and stays alone', async () => {
  const members = { a: await freeUrl(), b: await freeUrl() }
  const [a, b] = await Promise.all([openJournal('a', members), openJournal('b', members)])
  await a.propose('kept')
  await Promise.all([a.close(), b.close()])
  await (await openJournal('a', members, { isForcedNewCluster: true })).close()
  const alone = await openJournal('a', members)
  expect([alone.lines, alone.members.map(({ id }) => id)]).toEqual([['kept'], ['a']])
})

it('the proposer applies a command as the others read it', async () => {
  const a = await openJournal('a', { a: await freeUrl() })
  const command = [new Date(0)]
  const proposed = a.propose(command)
  command.pop()
  await proposed
  expect(a.lines).toEqual([['1970-01-01T00:00:00.000Z']])
})

it('a deadline that has passed becomes a command', async () => {
  const a = await openJournal('a', { a: await freeUrl() })
  await a.propose('lease')
  await expect.poll(() => a.lines).toEqual(['lease', 'expired'])
})

it('commands and changes that cannot work are refused, and the next one is taken', async () => {
  const a = await openJournal('a', { a: await freeUrl() })
  await expect(a.propose(undefined)).rejects.toMatchObject({ failure: 'not-encodable' })
  await expect(a.propose('x'.repeat(70_000))).rejects.toMatchObject({ failure: 'too-large' })
  await expect(a.addMember({ id: 'a', url: 'http://localhost:1' })).rejects.toThrow('there is a member a')
  await expect(a.removeMember('b')).rejects.toThrow('there is none')
  await expect(a.removeMember('a')).rejects.toThrow('no other member')
  expect(await a.propose('fine')).toBe(1)
})

it('an exception in apply ends the member, and everybody who waits is told', async () => {
  const a = await openJournal('a', { a: await freeUrl() })
  const results = await Promise.allSettled([a.propose('poison'), a.propose('behind it')])
  expect(results).toMatchObject(Array(2).fill({ reason: { failure: 'stopped' } }))
  expect([a.failures, a.lines]).toMatchObject([[{ message: 'a bug in apply' }], []])
})

it.each([
  [{ b: 'http://localhost:1' }, 'it is not in members'],
  [{ 'a b': 'http://localhost:1' }, 'this is no id'],
  [{ a: 'localhost:1' }, 'its URL is'],
  [{ a: 'https://localhost:1' }, 'its URL is'],
  [{ a: 'http://localhost:1', b: 'http://localhost:1' }, 'there is a member a'],
  [{ a: 'http://192.0.2.1:1' }, 'could change the state'],
])('the members %j are refused: %s', (members, why) => expect(openJournal('a', members)).rejects.toThrow(why))

it('a new cluster is forced once, however often the member starts with the option', async () => {
  const members = { a: await freeUrl(), b: await freeUrl() }
  const forced = { isForcedNewCluster: true, timing: { heartbeatMs: 20, electionMs: 200 } }
  const idsOf = (replica: { readonly members: readonly { readonly id: string }[] }) =>
    replica.members.map(({ id }) => id)
  // Both directories are empty, so the option is ignored, and also at the next start.
  for (let starts = 0; starts < 2; starts += 1) {
    const both = await Promise.all([openJournal('a', members, forced), openJournal('b', members, forced)])
    expect(both.map(idsOf)).toEqual(Array(2).fill(['a', 'b']))
    await Promise.all(both.map((replica) => replica.close()))
  }
  await rm(join(folder, 'a/.forced'))
  expect(idsOf(await openJournal('a', members, forced))).toEqual(['a'])
})

it('members that all have new URLs find each other, and correct the member list', async () => {
  const openBoth = async () => {
    const members = { a: await freeUrl(), b: await freeUrl() }
    const timing = { heartbeatMs: 20, electionMs: 200 }
    const [a, b] = await Promise.all([openJournal('a', members, { timing }), openJournal('b', members, { timing })])
    return { a, b, urls: Object.values(members) }
  }
  const before = await openBoth()
  await before.a.propose('kept')
  await Promise.all([before.a.close(), before.b.close()])
  const { b, urls } = await openBoth()
  await b.catchUp()
  expect([b.lines, b.members.map(({ url }) => url)]).toEqual([['kept'], urls])
})

it.each(['before', 'during'])(
  'a signal that fires %s a start without a majority ends it, and frees its resources',
  async (when) => {
    const members = { a: await freeUrl(), b: await freeUrl() }
    const timing = { heartbeatMs: 20, electionMs: 200 }
    const controller = new AbortController()
    if (when === 'before') controller.abort()
    const starting = openJournal('a', members, { timing, signal: controller.signal })
    if (when === 'during')
      await vi.waitUntil(
        () =>
          fetch(`${members.a}/status`).then(
            ({ ok }) => ok,
            () => false,
          ),
        { timeout: 30_000 },
      )
    controller.abort()
    await expect(starting).rejects.toThrow(/abort/i)
    // The directory and the port can be used again.
    const [a] = await Promise.all([openJournal('a', members, { timing }), openJournal('b', members, { timing })])
    expect(await a.propose('line')).toBe(1)
  },
)

it('a command whose signal fires is rejected as aborted, and is not applied when the majority returns', async () => {
  const members = { a: await freeUrl(), b: await freeUrl() }
  const timing = { heartbeatMs: 20, electionMs: 200 }
  const [a, b] = await Promise.all([openJournal('a', members, { timing }), openJournal('b', members, { timing })])
  await expect(a.propose('never', { signal: AbortSignal.abort() })).rejects.toMatchObject({ failure: 'aborted' })
  await b.close()
  await vi.waitUntil(() => a.status.leaderId === undefined, { timeout: 30_000 })
  const controller = new AbortController()
  const proposed = a.propose('withdrawn', { signal: controller.signal })
  controller.abort()
  await expect(proposed).rejects.toMatchObject({ failure: 'aborted' })
  await openJournal('b', members, { timing })
  await a.propose('kept')
  expect(a.lines).toEqual(['kept'])
})
