import { expect, it } from 'vitest'
import type { Control } from './controls.ts'
import { createPlayground, type Playground } from './playground.ts'

const wait = (seconds: number): Control => ({ kind: 'wait', ms: seconds * 1000 })

async function play(playground: Playground, ...controls: readonly Control[]): Promise<void> {
  for (const control of controls) expect(await playground.control(control)).toMatchObject({ isDone: true })
}

/** Lets time pass until `read` gives the expected value, for at most `secondsMax`. */
async function expectWithin<Value>(
  playground: Playground,
  secondsMax: number,
  read: () => Value | Promise<Value>,
  expected: Value,
): Promise<void> {
  for (let second = 0; second < secondsMax && (await read()) !== expected; second++) await play(playground, wait(1))
  expect(await read()).toBe(expected)
}

it('a good version of the shop rolls out, and a bad one is rolled back', async () => {
  await using playground = await createPlayground({ scene: 'update' })
  const shop = () => playground.fleet.getApplication('shop')
  const state = () => shop().then((found) => (typeof found === 'string' ? found : found.state))
  expect(await state()).toBe('rolling')
  await expectWithin(playground, 60, state, 'done')
  expect(await shop()).toMatchObject({ good: 2 })
  await play(playground, { kind: 'roll-out', isBad: true })
  await expectWithin(playground, 60, state, 'rolled-back')
  expect(await shop()).toMatchObject({ good: 2 })
})

it('a unit on a machine that is cut off runs twice until the network heals', async () => {
  await using playground = await createPlayground({ scene: 'shop' })
  const places = () => [...(playground.running().get('redis.service') ?? [])]
  const machines = places()
  await play(playground, { kind: 'cut', machines })
  await expectWithin(playground, 20, () => places().length, 2)
  await play(playground, { kind: 'heal', machines })
  await expectWithin(playground, 20, () => places().length, 1)
})

it('the shop comes through an outage of the store without a move', async () => {
  await using playground = await createPlayground({ scene: 'shop' })
  const before = playground.running()
  // Each wait outlasts the TTL of the machines and the lease of the engine.
  await play(playground, { kind: 'stop-store' }, wait(15))
  await expect(playground.fleet.listUnits()).rejects.toThrow('503')
  await play(playground, { kind: 'start-store' }, wait(20))
  expect([playground.running(), (await playground.fleet.listMachines()).length]).toEqual([before, 9])
})

it('the large scene moves the units of a lost machine, and changes states at the given rate', async () => {
  await using playground = await createPlayground({ scene: 'large' })
  const { fleet } = playground
  expect([(await fleet.listMachines()).length, playground.running().size]).toEqual([1000, 10_000 - 6])
  expect(await fleet.engine()).toMatchObject({ machineId: expect.any(String) })
  expect(await fleet.anomalies()).toMatchObject({ staleMachines: [] })
  await play(playground, { kind: 'power-off', machines: ['lon-100'] })
  expect(playground.running().size).toBe(10_000 - 16)
  await expectWithin(playground, 20, () => playground.running().size, 10_000 - 6)
  await play(playground, { kind: 'churn', perSecond: 500 }, wait(1))
  expect(playground.running().size).toBeCloseTo(10_000 - 6 - 25, -1)
})
