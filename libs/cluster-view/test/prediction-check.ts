/** Asks What if a question, does the same to the playground, and compares the places of all units. */
import { type Control, createPlayground, type Playground, type SceneName } from '@cluster/testing/playground'
import { expect } from 'vitest'
import { openSession } from '../src/session.ts'
// Loaded here, because virtual time would pass during the session's lazy import.
import '../src/views/what-if.ts'
import type { ValueOf } from '../src/views.ts'

/** Machines are given by name. */
export type Change =
  | { readonly kind: 'lose' | 'drain' | 'uncordon'; readonly machines: readonly string[] }
  | { readonly kind: 'add'; readonly metadata: Readonly<Record<string, string>> }
  | { readonly kind: 'relabel'; readonly machine: string; readonly key: string; readonly value: string }

export type PredictionCase = { readonly scene: SceneName; readonly before: readonly Control[]; readonly change: Change }

const minute: Control = { kind: 'wait', ms: 60_000 }

/** @returns what has kept units from moving, if anything has */
export async function checkPrediction({
  scene,
  before,
  change,
}: PredictionCase): Promise<'brake' | 'store' | 'nothing'> {
  await using playground = await createPlayground({ scene, controls: before })
  const { fleet } = playground
  const places = await placesOf(playground)
  const runningBefore = playground.running()
  const { moves, unplaced, effects, lost } = await predict(playground, questionOf(change))
  await carryOut(playground, change)
  await playground.control(change.kind === 'drain' ? minute : { kind: 'wait', ms: 30_000 })

  if (effects.some(({ kind, tone }) => kind === 'store' && tone === 'failed')) {
    await expect(waitFor(playground, fleet.listUnits())).rejects.toThrow()
    for (const [unit, machines] of playground.running())
      expect(runningBefore.get(unit)).toEqual(expect.arrayContaining([...machines]))
    return 'store'
  }

  const expected = new Map(places)
  const isHeld = effects.some(({ kind }) => kind === 'brake')
  const move = (held: boolean): void => {
    // The prediction cannot know the ID of a new machine.
    for (const { unit, to, isHeld } of moves.items) if (isHeld === held) expected.set(unit, isKnown(to) ? to : 'new')
  }
  const isKnown = (id: string): boolean => /^[0-9a-f]{32}$/.test(id)
  for (const { unit, machine = '', stays } of unplaced.items) {
    if (!stays) expect(playground.running().get(unit), unit).toBeUndefined()
    // A unit without another place stays assigned to its lost machine.
    if (!stays && !lost.includes(machine)) expected.set(unit, undefined)
  }
  move(false)
  expect(await placesOf(playground)).toEqual(expected)
  if (!isHeld) return 'nothing'

  if (scene !== 'lost-zone') {
    await fleet.releaseBrake()
    await playground.control({ kind: 'wait', ms: 10_000 })
    move(true)
    expect(await placesOf(playground)).toEqual(expected)
  }
  return 'brake'
}

async function waitFor<Value>(playground: Playground, work: Promise<Value>): Promise<Value> {
  let isSettled = false
  void Promise.allSettled([work]).then(() => {
    isSettled = true
  })
  while (!isSettled) await playground.control({ kind: 'wait', ms: 100 })
  return await work
}

async function placesOf({ fleet }: Playground): Promise<Map<string, string | undefined>> {
  const added = (await fleet.listMachines()).find(({ hostName }) => hostName === 'new')?.id
  const units = await fleet.listUnits()
  return new Map(units.map(({ name, machineId }) => [name, machineId && machineId === added ? 'new' : machineId]))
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
  const args = change.kind === 'add' ? Object.entries(change.metadata).map((pair) => pair.join('=')) : change.machines
  return [change.kind, ...args].join(' ')
}

async function carryOut({ fleet, control }: Playground, change: Change): Promise<void> {
  const machines = await fleet.listMachines()
  const idOf = (name: string): string => machines.find(({ hostName }) => hostName === name)?.id ?? name
  if (change.kind === 'add') await control({ kind: 'add-machine', name: 'new', metadata: change.metadata })
  else if (change.kind === 'relabel')
    await fleet.changeMetadata([{ kind: 'set', machineId: idOf(change.machine), key: change.key, value: change.value }])
  else if (change.kind === 'lose') await control({ kind: 'power-off', machines: [...change.machines] })
  else if (change.kind === 'uncordon') for (const name of change.machines) await fleet.uncordon(idOf(name))
  else for (const name of change.machines) await fleet.cordon({ machineId: idOf(name), drain: true })
}
