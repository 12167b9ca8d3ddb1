/** How long the cluster itself waits. In virtual time nothing else takes any, unless a test slows the store down. */

import type { Zone } from '@cluster/dns'
import type { TestClusterOptions } from '@cluster/testing/internal'
import { expect, it } from 'vitest'
import { createWorld, keyspace, service, type World, web } from './rollout-world.ts'

/** With the default `DrainSec=` and `MinReadySec=`. */
const shop = (version: string, replicas: number) => web(version, ['DrainSec=5'], replicas)

/** The addresses of the ready instances in the zone file of the first machine. */
function answers({ machine }: World): readonly string[] {
  const { web = [] }: Zone = JSON.parse(machine(0).zoneText() ?? '').names
  return web.filter(({ isReady }) => isReady).flatMap(({ addresses }) => addresses)
}

/** The time until the condition holds, rounded up to `stepMs`. */
async function timeUntil({ clock }: World, stepMs: number, isReached: () => unknown): Promise<number> {
  const startMs = clock.monotonicMs()
  while (!(await isReached()) && clock.monotonicMs() - startMs < 1000 * stepMs) await clock.advance(stepMs)
  return clock.monotonicMs() - startMs
}

const worker = { config: { isAgent: true } } as const
const clusters = [
  ['member', [{}, {}, {}]],
  ['worker', [{}, worker, worker]],
] as const

/** A cluster that has been well for a while. Its first machine leads, and takes no units. */
async function createCordonedWorld(options: TestClusterOptions): Promise<World> {
  const world = await createWorld(options)
  await world.registry.api.setCordon(world.machine(0).id, { drain: false })
  await world.clock.advance(10_000)
  return world
}

it.each(clusters)('a program on a %s that listens after 15 ms is in its name after 30 ms', async (_, machines) => {
  let listensAtMs = Number.POSITIVE_INFINITY
  const health = (): string | undefined => (world.clock.monotonicMs() < listensAtMs ? 'connection refused' : undefined)
  await using world = await createCordonedWorld({ health, machines })
  listensAtMs = world.clock.monotonicMs() + 15
  await world.commit([shop('v1', 1)])
  expect(await timeUntil(world, 5, () => answers(world).length === 1)).toBeLessThanOrEqual(30)
})

it('an update of ten takes one DrainSec= for each further instance, and keeps ten in the name', async () => {
  await using world = await createWorld()
  await world.apply([shop('v1', 10)])
  await world.commit([shop('v2', 10)])
  const counts = new Set<number>()
  const isUpdated = (): boolean => counts.add(answers(world).length) && !world.running().join().includes('=v1')
  // The spare and the first instance pass by themselves.
  expect(await timeUntil(world, 500, isUpdated)).toBe(2 * 5000 + 10 * 5000)
  expect(Math.min(...counts)).toBe(10)
})

it('a drain that is shorter than MinReadySec= ends with it', async () => {
  await using world = await createWorld({ machines: 1 })
  await world.apply([web('v1')])
  await world.commit([web('v2')])
  await world.until(() => world.running().includes('web@2=v2'))
  expect(await timeUntil(world, 500, () => world.running().includes('web@3=v2'))).toBe(5000)
})

it('an instance that fails while the next one drains keeps the new version from it', async () => {
  await using world = await createWorld()
  const fragile = (version: string) => ({ ...shop(version, 4), text: shop(version, 4).text.replace('always', 'no') })
  await world.apply([fragile('v1')])
  await world.commit([fragile('v2')])
  await world.until(() => world.running().includes('web@2=v2'))
  await world.clock.advance(4000)
  const systemdOf = (unit: string) => world.machine(world.runsOn(unit)[0] ?? 0).systemd
  expect(systemdOf('web@3.service').runtimeOf('web@3.service')?.activeState).toBe('deactivating')
  systemdOf('web@2.service').crash('web@2.service')
  const seen: string[] = []
  expect(await world.outcome(() => seen.push(...world.running()))).toBe('rolled-back')
  expect(seen).not.toContain('web@3=v2')
})

it('the instances of a destroyed application drain together, and are deleted together', async () => {
  await using world = await createWorld({ machines: 1 })
  await world.apply([shop('v1', 16)])
  world.machine(0).kv.setSlow(10)
  await world.change((application) => ({ ...application, state: 'destroying' }))
  expect(await timeUntil(world, 50, () => world.running().length === 0)).toBeLessThanOrEqual(5100)
  expect(await timeUntil(world, 50, async () => (await world.application()) === undefined)).toBeLessThanOrEqual(700)
  world.machine(0).kv.setSlow(0)
})

it('a unit starts at once while another one drains', async () => {
  await using world = await createWorld({ machines: 1 })
  await world.apply([shop('v1', 1)])
  await world.change((application) => ({ ...application, state: 'destroying' }))
  await world.clock.advance(5)
  await world.commit([service('mail.service', 'v1')], { name: 'mail' })
  expect(await timeUntil(world, 5, () => world.running().includes('mail=v1'))).toBe(5)
})

it.each(clusters)(
  'the instance of a lost %s is in its name again 20 ms after the key has expired',
  async (_, machines) => {
    await using world = await createCordonedWorld({ machines })
    await world.apply([shop('v1', 1)])
    const [before] = answers(world)
    const lost = world.machine(world.runsOn('web@1.service')[0] ?? 0)
    await world.powerOff(lost.id)
    await timeUntil(world, 10, async () => (await world.store.get(keyspace.machine(lost.id))) === undefined)
    expect(await timeUntil(world, 5, () => answers(world).some((each) => each !== before))).toBeLessThanOrEqual(20)
  },
)
