/** Updates on the real engine and agents under seeded random faults. tools/simulate runs many more on modelled agents. */
import { seededRandom } from '@cluster/prelude'
import { sampleSeeds } from '@cluster/testing/support/sample-size'
import { expect, it } from 'vitest'
import { createWorld, service, web } from './rollout-world.ts'

const db = service('db.service', 'v1', ['Sticky=yes'])

it.each(sampleSeeds(12))('seed %i ends with the good version, and the database stays at home', async (seed) => {
  const random = seededRandom(seed)
  const below = (limit: number): number => Math.floor(random.next() * limit)
  await using world = await createWorld({ machines: 4 })
  await world.apply([db, web('v1', ['StartAfter=db.service'])])
  const homes = new Set(world.runsOn('db.service'))
  let [fewest, hasLostMachine] = [3, false]
  const check = (): void => {
    for (const at of world.runsOn('db.service')) homes.add(at)
    if (!hasLostMachine) fewest = Math.min(fewest, world.running().filter((unit) => /^web.*=v\d$/.test(unit)).length)
  }
  const pass = (ms: number, endMs = world.clock.nowMs() + ms) => world.until(() => world.clock.nowMs() >= endMs, check)
  const faults = [
    async function killLeader() {
      const leader = await world.leader()
      await leader.kill()
      await pass(below(3000))
      await leader.start()
    },
    async function cutStore() {
      for (const machine of world.machines) world.cut(machine)
      await pass(6000 + below(20_000))
      for (const machine of world.machines) world.heal(machine)
    },
    async function drain() {
      const { id } = world.machine(below(4))
      await world.registry.api.setCordon(id, { drain: true })
      await pass(below(15_000))
      await world.registry.api.setCordon(id, undefined)
    },
    async function cutPower() {
      const at = below(4)
      hasLostMachine = true
      await world.powerOff(at)
      await pass(below(15_000))
      await world.powerOn(at)
    },
  ]

  const isBad = seed % 3 === 0
  await world.commit([db, web(isBad ? 'never-ready' : 'v2', ['StartAfter=db.service'])])
  for (let count = 0; count < 3; count++) {
    await pass(3000 + below(8000))
    await faults[below(faults.length)]?.()
  }
  expect(await world.outcome(check)).toBe(isBad ? 'rolled-back' : 'done')
  const wanted = ['db=v1', ...[1, 2, 3].map((number) => `web@${number}=${isBad ? 'v1' : 'v2'}`)]
  await world.until(() => world.running().join() === wanted.join(), check)
  expect([homes.size, fewest]).toEqual([1, 3])
})

it('does not blame a version for a machine whose loss shows only after ReadyTimeoutSec=', async () => {
  await using world = await createWorld({ config: { agentTtlSeconds: 60, engineIntervalMs: 6000 } })
  await world.apply([web('v1', ['MaxSurge=0'])])
  const leader = await world.leader()
  const at = world.machines.findIndex((machine) => machine !== leader)
  const [unit = ''] = world.machine(at).systemd.upNames()
  world.machine(at).failCheck(unit, 'connection refused')
  await world.commit([web('v2', ['MaxSurge=0'])])
  await world.until(() => world.running().includes(unit.replace('.service', '=v2')))
  await world.clock.advance(1000)
  await world.powerOff(at)
  expect(await world.outcome()).toBe('done')
})
