import { type Control, createPlayground, type Playground } from '@cluster/testing/internal/playground'
import { sampleSize } from '@cluster/testing/support/sample-size'
import fc from 'fast-check'
import { it } from 'vitest'
import { type Change, checkPrediction } from './prediction-check.ts'

const zones = ['a', 'b', 'c']
const metadata = fc.record(
  { zone: fc.constantFrom(...zones), disk: fc.constantFrom('ssd', 'hdd'), role: fc.constant('db') },
  { requiredKeys: ['zone', 'disk'], noNullPrototype: true },
)

const rules = [
  'MachineMetadata=disk=hdd',
  'MachineMetadata=zone=a',
  'Conflicts=web@*.service',
  'Spread=zone',
  'Port=8080',
  'Memory=3G',
  'Resource=gpu=1',
]
const group = fc
  .tuple(fc.integer({ min: 1, max: 4 }), fc.subarray(rules, { maxLength: 2 }))
  .map(([count, lines]) => `[Service]\nExecStart=/usr/bin/own\n[X-Fleet]\nReplicas=${count}\n${lines.join('\n')}\n`)

/** More units and machines, so that each run begins with another cluster. */
const before = fc
  .tuple(fc.array(metadata, { maxLength: 2 }), fc.array(group, { minLength: 1, maxLength: 3 }))
  .map(([machines, texts]): Control[] => [
    ...machines.map((metadata, at): Control => ({ kind: 'add-machine', name: `extra-${at}`, metadata })),
    { kind: 'add-files', files: Object.fromEntries(texts.map((text, at) => [`own${at}@.service`, text])) },
    { kind: 'wait', ms: 5000 },
  ])

const pick = <Item>(items: readonly Item[], at: number): Item[] => items.slice(at % items.length).slice(0, 1)

/** A change, given the machines that are up and those that are cordoned when its turn comes. */
type Step = (up: readonly string[], cordoned: readonly string[], turn: number) => readonly Change[]

const index = fc.nat({ max: 1000 })
const labels = fc.constantFrom(['disk', 'ssd'], ['disk', 'hdd'], ['role', 'web'], ['role', 'db'], ['zone', 'a'])
const lines = fc.constantFrom(
  ['MachineMetadata', 'disk=hdd'],
  ['MachineMetadata', 'zone=a'],
  ['Conflicts', 'worker@*.service'],
  ['Memory', '5G'],
  ['Conflicts', 'postgres@*.service'],
  ['MachineOf', 'prometheus.service'],
)
const ownUnits = fc.constantFrom('redis.service', 'invoices.service', 'postgres@1.service', 'search@2.service')

/** Each value has a description, which is printed with a counterexample. */
const stepOf = <Value>(kind: Change['kind'], values: fc.Arbitrary<Value>, toStep: (value: Value) => Step) =>
  values.map((value) => Object.assign(toStep(value), { toString: () => `${kind} ${JSON.stringify(value)}` }))

const loseOne = stepOf('lose', index, (at) => (up) => [{ kind: 'lose', machines: pick(up, at) }])
/** The prediction says that it assumes simultaneous losses. The scene's own machines send their heartbeats together. */
const loseSeveral = stepOf('lose', fc.array(index, { minLength: 2, maxLength: 5 }), (chosen) => (up) => {
  const own = up.filter((name) => name.startsWith('fra-'))
  return [{ kind: 'lose', machines: [...new Set(chosen.flatMap((at) => pick(own, at)))] }]
})
const drain = stepOf('drain', index, (at) => (up) => [{ kind: 'drain', machines: pick(up, at) }])
const uncordon = stepOf(
  'uncordon',
  index,
  (at) => (_, cordoned) => pick(cordoned, at).map((name) => ({ kind: 'uncordon', machines: [name] })),
)
const add = stepOf('add', metadata, (metadata) => (_up, _cordoned, turn) => [
  { kind: 'add', name: `added-${turn}`, metadata },
])
const relabel = stepOf(
  'relabel',
  fc.tuple(index, labels),
  ([at, [key, value]]) =>
    (up) =>
      pick(up, at).map((machine) => ({ kind: 'relabel', machine, key, value })),
)
const edit = stepOf('edit', fc.tuple(ownUnits, lines), ([unit, [key, value]]) => () => [
  { kind: 'edit', unit, key, value },
])

/** Building a scene costs as much as ten changes, so each playground gets every kind of change, in a random order. */
const inAnyOrder = (...steps: readonly fc.Arbitrary<Step>[]) =>
  fc.tuple(...steps).chain((all) => fc.shuffledSubarray(all, { minLength: all.length }))

/** Two losses within the brake's window count together, and the prediction says that it lacks the moves of the first. */
const brakeWindowMs = 70_000

async function checkSteps(playground: Playground, steps: readonly Step[]): Promise<void> {
  const { fleet, clock, control } = playground
  let lostAtMs = 0
  for (const [turn, step] of steps.entries()) {
    const machines = await fleet.listMachines()
    const namesOf = (some: typeof machines) => some.map(({ hostName = '' }) => hostName).sort()
    for (const change of step(namesOf(machines), namesOf(machines.filter(({ cordon }) => cordon)), turn)) {
      if (change.kind === 'lose') {
        await control({ kind: 'wait', ms: Math.max(0, lostAtMs + brakeWindowMs - clock.nowMs()) })
        lostAtMs = clock.nowMs()
      }
      const obstacle = await checkPrediction(playground, change)
      if (obstacle === 'store') return
      if (obstacle !== 'budget') continue
      // A prediction does not say when a spare is removed, so the drain that keeps spares is called off.
      for (const { id, cordon } of await fleet.listMachines()) if (cordon === 'draining') await fleet.uncordon(id)
      await control({ kind: 'wait', ms: 10_000 })
    }
  }
}

it('each of a series of changes goes as predicted', async () => {
  const steps = inAnyOrder(loseOne, drain, drain, uncordon, add, relabel, relabel, edit, edit)
  const property = fc.asyncProperty(before, steps, loseSeveral, async (controls, steps, last) => {
    await using playground = await createPlayground({ scene: 'shop', controls })
    await checkSteps(playground, [...steps, last])
  })
  await fc.assert(property, { numRuns: sampleSize(6), endOnFailure: true })
})

it('changes go as predicted while the brake holds', async () => {
  const property = fc.asyncProperty(inAnyOrder(drain, uncordon, add, relabel, edit), loseOne, async (steps, last) => {
    await using playground = await createPlayground({ scene: 'lost-zone' })
    await checkSteps(playground, [...steps, last])
  })
  await fc.assert(property, { numRuns: sampleSize(3), endOnFailure: true })
})
