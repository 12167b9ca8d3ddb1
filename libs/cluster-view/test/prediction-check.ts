/** Asks What if a question, does the same to the playground, and compares the places of all units. */
import { isDeepStrictEqual } from 'node:util'
import { groupOf } from '@cluster/rollout/internal'
import type { Playground } from '@cluster/testing/internal/playground'
import { renderAmount } from '@cluster/unit-file/internal'
import { expect } from 'vitest'
import { openSession } from '../src/session.ts'
// Loaded here, because virtual time would pass during the session's lazy import.
import '../src/views/what-if.ts'
import type { ValueOf } from '../src/views.ts'

/** Machines are given by name. */
export type Change =
  | { readonly kind: 'lose' | 'drain' | 'uncordon'; readonly machines: readonly string[] }
  | { readonly kind: 'add'; readonly name: string; readonly metadata: Readonly<Record<string, string>> }
  | { readonly kind: 'relabel'; readonly machine: string; readonly key: string; readonly value: string }
  /** Adds a line to [X-Fleet] of a unit that belongs to no application. */
  | { readonly kind: 'edit'; readonly unit: string; readonly key: string; readonly value: string }

/** The size of a machine that the playground adds. A question without a size assumes the cluster's median instead. */
const addedCapacity = { memory: 16 * 2 ** 30, cpu: 400 }

/**
 * Leaves the playground at rest, so that another change can follow.
 *
 * @returns what has kept units from moving, if anything has. A brake that this change has set off is released.
 */
export async function checkPrediction(
  playground: Playground,
  change: Change,
): Promise<'brake' | 'budget' | 'store' | 'nothing'> {
  const { fleet } = playground
  const wasHeld = (await fleet.brake()).kind === 'held'
  const expected = await placesOf(playground)
  const runningBefore = playground.running()
  const { moves, unplaced, removed, effects, lost } = await predict(playground, questionOf(change))
  await carryOut(playground, change)
  await wait(playground, change.kind === 'lose' ? 15 : 1)
  if (change.kind === 'add') {
    const added = (await fleet.listKnownMachines()).find(({ hostName }) => hostName === change.name)
    expect(added?.capacity).toEqual(addedCapacity)
  }

  if (effects.some(({ kind, tone }) => kind === 'store' && tone === 'failed')) {
    await expect(waitFor(playground, fleet.listUnits())).rejects.toThrow()
    for (const [unit, machines] of playground.running())
      expect(runningBefore.get(unit)).toEqual(expect.arrayContaining([...machines]))
    return 'store'
  }

  /** The units whose machine the prediction calls an estimate, each with the machine that it has to leave. */
  const estimated = new Map<string, string | undefined>()
  const move = (held: boolean): void => {
    for (const { unit, fromLabel, toLabel, isHeld, step } of moves.items) {
      if (isHeld !== held) continue
      if (step !== undefined) estimated.set(unit, held ? undefined : fromLabel)
      // The prediction cannot know the name of a new machine.
      else expected.set(unit, change.kind === 'add' && /^new/.test(toLabel) ? change.name : toLabel)
    }
  }
  const expectPlaces = async (): Promise<void> => {
    const places = await placesAtRest(playground)
    for (const [unit, from] of estimated) {
      expect([from, undefined], `${questionOf(change)}: ${unit} has left`).not.toContain(places.get(unit))
      expected.set(unit, places.get(unit))
    }
    // A group whose step waits for its budget keeps its spare.
    const blocked = moves.items.flatMap(({ unit, step }) => (step?.waitsFor === undefined ? [] : groupOf(unit)))
    for (const unit of places.keys()) if (!expected.has(unit) && blocked.includes(groupOf(unit))) places.delete(unit)
    expect(Object.fromEntries(places), questionOf(change)).toEqual(Object.fromEntries(expected))
  }
  const waiting = unplaced.items.filter(({ stays }) => !stays)
  // A unit without another place stays assigned to its lost machine.
  for (const { unit, machine = '' } of waiting) if (!lost.includes(machine)) expected.set(unit, undefined)
  for (const unit of removed.items) expected.delete(unit)
  move(false)
  await expectPlaces()
  for (const { unit } of waiting) expect(playground.running().get(unit), unit).toBeUndefined()
  if (change.kind === 'drain') {
    const told = [...unplaced.items, ...moves.items].map(({ unit }) => unit)
    for (const [unit, machine = ''] of expected)
      if (change.machines.includes(machine)) expect(told, `${questionOf(change)}: ${unit} stays`).toContain(unit)
  }

  const isHeld = effects.some(({ kind }) => kind === 'brake')
  if (!wasHeld) expect((await fleet.brake()).kind === 'held', 'the brake holds').toBe(isHeld)
  if (isHeld && !wasHeld) {
    await fleet.releaseBrake()
    await wait(playground, 1)
    move(true)
    await expectPlaces()
  }
  if (isHeld) return 'brake'
  return moves.items.some(({ step }) => step?.waitsFor !== undefined) ? 'budget' : 'nothing'
}

const wait = ({ control }: Playground, seconds: number) => control({ kind: 'wait', ms: seconds * 1000 })

type Places = Map<string, string | undefined>

/** Waits until no unit is in a step or starting, and none has moved for two seconds. */
async function placesAtRest(playground: Playground): Promise<Places> {
  let [before, places]: [Places | undefined, Places] = [undefined, await placesOf(playground)]
  const isBusy = async (): Promise<boolean> =>
    (await playground.fleet.listSteps()).groups.some(
      ({ steps, waitsFor }) =>
        steps.length > 0 ||
        waitsFor?.kind.startsWith('spare') ||
        (waitsFor && 'blocker' in waitsFor && waitsFor.blocker?.state === 'unready'),
    )
  for (let round = 0; round < 30 && (!isDeepStrictEqual(before, places) || (await isBusy())); round++) {
    await wait(playground, 2)
    ;[before, places] = [places, await placesOf(playground)]
  }
  return places
}

async function waitFor<Value>(playground: Playground, work: Promise<Value>): Promise<Value> {
  let isSettled = false
  void Promise.allSettled([work]).then(() => {
    isSettled = true
  })
  while (!isSettled) await playground.control({ kind: 'wait', ms: 100 })
  return await work
}

/** The name of each unit's machine. */
async function placesOf({ fleet }: Playground): Promise<Places> {
  const names = new Map((await fleet.listKnownMachines()).map(({ id, hostName }) => [id, hostName]))
  return new Map((await fleet.listUnits()).map(({ name, machineId }) => [name, machineId && names.get(machineId)]))
}

async function predict(playground: Playground, q: string) {
  const session = openSession({ fleet: playground.fleet, clock: playground.clock })
  const answering = new Promise<ValueOf<'whatIf'>>((resolve, reject) =>
    session.subscribe('whatIf', { q, limit: 1000 }, (update) =>
      'value' in update ? resolve(update.value) : reject(new Error(update.error.join('\n'))),
    ),
  )
  const answer = await waitFor(playground, answering)
  await waitFor(playground, Promise.resolve(session[Symbol.asyncDispose]()))
  if (answer.kind !== 'answer') throw new Error(JSON.stringify(answer))
  return answer
}

function questionOf(change: Change): string {
  if (change.kind === 'relabel') return `relabel ${change.machine} ${change.key}=${change.value}`
  if (change.kind === 'edit') return `edit ${change.unit} ${change.key}=${change.value}`
  if (change.kind !== 'add') return [change.kind, ...change.machines].join(' ')
  const labels = Object.entries(change.metadata).map((pair) => pair.join('='))
  const amounts = Object.entries(addedCapacity).map(([name, amount]) => `+${name}=${renderAmount(name, amount)}`)
  return ['add', ...labels, ...amounts].join(' ')
}

async function carryOut({ fleet, control }: Playground, change: Change): Promise<void> {
  const machines = await fleet.listMachines()
  const idOf = (name: string): string => machines.find(({ hostName }) => hostName === name)?.id ?? name
  if (change.kind === 'add') await control({ kind: 'add-machine', name: change.name, metadata: change.metadata })
  else if (change.kind === 'relabel')
    await fleet.changeMetadata([{ kind: 'set', machineId: idOf(change.machine), key: change.key, value: change.value }])
  else if (change.kind === 'edit') {
    const { options = [] } = (await fleet.getUnit(change.unit)) ?? {}
    const line = { section: 'X-Fleet', name: change.key, value: change.value }
    await fleet.putUnit(change.unit, { options: [...options, line], targetState: 'launched' })
  } else if (change.kind === 'lose') await control({ kind: 'power-off', machines: [...change.machines] })
  else if (change.kind === 'uncordon') for (const name of change.machines) await fleet.uncordon(idOf(name))
  else for (const name of change.machines) await fleet.cordon({ machineId: idOf(name), drain: true })
}
