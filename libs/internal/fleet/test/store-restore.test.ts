/** The store goes back to a snapshot from before an update. */
import { expect, it } from 'vitest'
import { createWorld, web } from './rollout-world.ts'

async function restoredAfterUpdate() {
  let generation = 1
  const machine = { ports: { storeGeneration: () => generation } }
  const world = await createWorld({ machines: [machine, machine, machine] })
  const { store, clock } = world
  const readLasting = async () =>
    (await Promise.all(['fleet', 'fleet-data'].map((name) => store.range(`/_coreos.com/${name}`))))
      .flatMap(({ entries }) => entries)
      .filter(({ ttlSeconds }) => ttlSeconds === undefined)
  await world.apply([web('v1')])
  await clock.advance(30_000)
  const snapshot = await readLasting()
  await world.apply([web('v2')])
  await clock.advance(30_000)
  const invocations = world.invocations()

  for (const { kv } of world.machines) kv.setUnavailable(true)
  await clock.advance(1000)
  for (const { key } of await readLasting()) await store.delete(key)
  for (const { key, value } of snapshot) await store.put(key, value)
  generation += 1
  for (const { kv } of world.machines) kv.setUnavailable(false)
  await clock.advance(120_000)
  return { ...world, invocationsBefore: invocations }
}

it('units keep their runs, also over a restart of fleetd, and say why', async () => {
  await using world = await restoredAfterUpdate()
  await world.machine(1).stopForRestart()
  await world.machine(1).start()
  await world.clock.advance(60_000)
  expect(world.invocations()).toEqual(world.invocationsBefore)
  expect((await world.client.listStates()).map(({ report }) => report?.fetch?.reason?.kind)).toEqual(
    Array(3).fill('store-restored'),
  )
  expect(await world.readyCount('web@.service')).toBe(3)
})

it.each(['v2', 'v3'])('the next update, to %s, succeeds without an outage', async (version) => {
  await using world = await restoredAfterUpdate()
  const counts: number[] = []
  expect(await world.apply([web(version)], async () => counts.push(await world.readyCount('web@.service')))).toBe(
    'done',
  )
  expect(Math.min(...counts)).toBeGreaterThanOrEqual(2)
  await world.clock.advance(10_000)
  expect(world.running()).toEqual([1, 2, 3].map((number) => `web@${number}=${version}`))
})

it('a unit that is stopped and started gets the text of the snapshot', async () => {
  await using world = await restoredAfterUpdate()
  for (const state of ['loaded', 'launched']) {
    await world.store.put('/_coreos.com/fleet/job/web@1.service/target-state', state)
    await world.clock.advance(30_000)
  }
  expect(world.running()).toEqual(['web@1=v1', 'web@2=v2', 'web@3=v2'])
})
