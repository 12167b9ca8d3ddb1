import type { Control } from '@cluster/testing/playground'
import { sampleSize } from '@cluster/testing/support/sample-size'
import fc from 'fast-check'
import { it } from 'vitest'
import { type Change, checkPrediction } from './prediction-check.ts'

const zones = ['a', 'b', 'c']
const machinesIn = (some: readonly string[]) => some.flatMap((zone) => [1, 2, 3].map((at) => `fra-${zone}${at}`))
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
    { kind: 'wait', ms: 20_000 },
  ])

const changesOf = (names: readonly string[]): Record<Change['kind'], fc.Arbitrary<Change>> => ({
  lose: fc.subarray([...names], { minLength: 1, maxLength: 5 }).map((machines) => ({ kind: 'lose', machines })),
  drain: fc.constantFrom(...names).map((name) => ({ kind: 'drain', machines: [name] })),
  uncordon: fc.constant({ kind: 'uncordon', machines: ['fra-b3'] }),
  add: metadata.map((metadata) => ({ kind: 'add', metadata })),
  relabel: fc
    .tuple(fc.constantFrom(...names), fc.constantFrom(['disk', 'ssd'], ['disk', 'hdd'], ['role', 'web'], ['zone', 'a']))
    .map(([machine, [key, value]]) => ({ kind: 'relabel', machine, key, value })),
})

it.each([
  ['lose', 48],
  ['drain', 24],
  ['relabel', 16],
  ['add', 8],
  ['uncordon', 4],
] as const)('what is predicted for "%s" is what the playground then does', async (kind, runs) => {
  const property = fc.asyncProperty(before, changesOf(machinesIn(zones))[kind], async (before, change) => {
    await checkPrediction({ scene: 'shop', before, change })
  })
  await fc.assert(property, { numRuns: sampleSize(runs), endOnFailure: true })
})

it('what is predicted while the brake holds is what the playground then does', async () => {
  const { lose, relabel, add, uncordon } = changesOf(machinesIn(['a', 'b']))
  const property = fc.asyncProperty(fc.oneof(lose, relabel, add, uncordon), async (change) => {
    await checkPrediction({ scene: 'lost-zone', before: [], change })
  })
  await fc.assert(property, { numRuns: sampleSize(16), endOnFailure: true })
})
