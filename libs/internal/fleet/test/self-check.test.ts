/** A machine whose fleetd lives, but that cannot run units. */
import { expect, it } from 'vitest'
import { createWorld, service, web } from './rollout-world.ts'

async function start() {
  const full = new Set<number>()
  const machines = [0, 1, 2].map((at) => ({
    ports: { checkDisk: async () => (full.has(at) ? 'the disk is full' : undefined) },
  }))
  const world = await createWorld({ machines })
  await world.apply([web('v1')])
  await world.clock.advance(10_000)
  return {
    ...world,
    full,
    known: async (at: number) => (await world.client.listKnownMachines()).find(({ id }) => id === world.machine(at).id),
    placedOn: async (at: number) =>
      (await world.client.listUnits()).flatMap(({ name, machineId }) =>
        machineId === world.machine(at).id ? name : [],
      ),
  }
}

type Faulty = Awaited<ReturnType<typeof start>>
const faults: readonly (readonly [
  cause: string,
  begin: (world: Faulty) => unknown,
  end: (world: Faulty) => unknown,
])[] = [
  ['systemd', (world) => world.machine(1).systemd.hang(), (world) => world.machine(1).systemd.reconnect()],
  ['disk', (world) => world.full.add(1), (world) => world.full.clear()],
]

it.each(faults)(
  'a machine with a fault of its %s says so, gets no units, and later gives up its own',
  async (cause, begin, end) => {
    await using world = await start()
    const before = await world.placedOn(1)
    begin(world)
    await world.clock.advance(26_000)
    expect(await world.known(1)).toMatchObject({ state: 'cordoned', fault: { cause } })
    await world.commit(
      ['a', 'b', 'c'].map((name) => service(`${name}.service`, 'v1')),
      { name: 'other' },
    )
    await world.clock.advance(20_000)
    expect(await world.placedOn(1)).toEqual(before)

    await world.clock.advance(90_000)
    expect([await world.known(1), await world.placedOn(1)]).toMatchObject([{ state: 'draining' }, []])
    const elsewhere = [0, 2].flatMap((at) => world.machine(at).systemd.upNames())
    expect(elsewhere.filter((name) => name.startsWith('web'))).toHaveLength(3)

    end(world)
    await world.clock.advance(60_000)
    expect([(await world.known(1))?.state, world.machine(1).systemd.upNames()]).toEqual(['up', []])
  },
)

it.each(faults)('a fault of %s that lasts for half a minute moves nothing', async (_, begin, end) => {
  await using world = await start()
  const before = world.invocations()
  begin(world)
  await world.clock.advance(30_000)
  end(world)
  await world.clock.advance(120_000)
  expect(world.invocations()).toEqual(before)
})

it('no unit stops if every machine has a full disk', async () => {
  await using world = await start()
  const before = world.invocations()
  for (const at of [0, 1, 2]) world.full.add(at)
  await world.clock.advance(300_000)
  expect(world.invocations()).toEqual(before)
})
