import { createTestCluster } from '@cluster/testing/internal'
import type { JournalEntry } from '@cluster/unit-manager'
import { expect, it } from 'vitest'
import type { ReadLog } from '../src/remote-logs.ts'

/** Two machines with the same journal. The API is that of the first. */
async function createWorld() {
  const entries: JournalEntry[] = []
  let reads = 0
  const readLog: ReadLog = async function* ({ lines }) {
    reads += 1
    yield* entries.slice(-lines)
  }
  const cluster = await createTestCluster({ machines: [{ ports: { readLog } }, { ports: { readLog } }] })
  await cluster.wait(cluster.client.putUnit('web.service', { text: '[Service]\nExecStart=/bin/true\n' }))
  const say = (timeMs: number): void => {
    entries.push({ timeMs, message: `at ${timeMs}`, unit: 'web.service' })
  }
  say(1)
  const follow = (index: number, signal?: AbortSignal) =>
    cluster.client.readLog('web.service', { machineId: cluster.machine(index).id, afterMs: 1, follow: true }, signal)
  const logKeys = async () => (await cluster.store.range('/')).entries.filter(({ key }) => /\/log\/|answers/.test(key))
  /** A held request reads the journal once a second. */
  const countHeld = async (): Promise<number> => {
    const before = reads
    await cluster.clock.advance(1000)
    return reads - before
  }
  return { ...cluster, say, follow, countHeld, logKeys }
}

it.each([0, 1])('holds a request for the log of machine %i without writes, until a line comes', async (index) => {
  await using world = await createWorld()
  const reply = world.follow(index)
  await world.clock.advance(1000)
  const written = (await world.logKeys()).map(({ key, revision }) => [key, revision])
  await world.clock.advance(15_000)
  expect((await world.logKeys()).map(({ key, revision }) => [key, revision])).toEqual(written)
  world.say(2)
  const startMs = world.clock.monotonicMs()
  expect((await world.wait(reply)).lines).toEqual([{ timeMs: 2, message: 'at 2' }])
  expect(world.clock.monotonicMs() - startMs).toBeLessThan(3000)

  const idle = world.client.readLog('web.service', { machineId: world.machine(index).id, afterMs: 2, follow: true })
  expect((await world.wait(idle)).lines).toEqual([])
  expect([await world.countHeld(), await world.logKeys()]).toEqual([0, []])
})

it('holds 16 requests of one caller, answers the others at once, and stops reading for those that end', async () => {
  await using world = await createWorld()
  const calls = Array.from({ length: 20 }, () => new AbortController())
  let answered = 0
  const replies = calls.map(({ signal }) => world.follow(1, signal).then(() => answered++))
  await world.clock.advance(2000)
  expect([answered, await world.countHeld()]).toEqual([4, 16])
  for (const call of calls) call.abort()
  await world.wait(Promise.allSettled(replies))
  await world.clock.advance(1000)
  expect([await world.countHeld(), await world.logKeys()]).toEqual([0, []])
})

it('answers held requests when fleetd stops', async () => {
  await using world = await createWorld()
  const reply = world.follow(0)
  await world.clock.advance(1000)
  await world.wait(world.machine(0).stop())
  expect([await world.countHeld(), (await reply).lines]).toEqual([0, []])
})

it.each([0, 1])('does not read the log of machine %i for queued requests whose client has gone', async (index) => {
  let reads = 0
  const readLog: ReadLog = async function* ({ unit }) {
    reads += 1
    await cluster.clock.sleep(3000)
    yield { timeMs: 1, message: 'late', unit }
  }
  await using cluster = await createTestCluster({ machines: [{ ports: { readLog } }, { ports: { readLog } }] })
  await cluster.wait(cluster.client.putUnit('web.service', { text: '[Service]\nExecStart=/bin/true\n' }))
  const query = { machineId: cluster.machine(index).id, follow: true }
  const calls = Array.from({ length: 30 }, () => new AbortController())
  const replies = Promise.allSettled(calls.map(({ signal }) => cluster.client.readLog('web.service', query, signal)))
  await cluster.clock.advance(1000)
  for (const call of calls) call.abort()
  await cluster.clock.advance(5000)
  await cluster.wait(replies)
  expect(reads).toBe(8)
})
