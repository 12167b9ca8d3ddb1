import { expect, it } from 'vitest'
import { overcommitProblems } from './load-checks.ts'

const full = { id: 'm1', capacity: { memory: 1 }, allocated: { memory: 2 } }

it.each([
  ['is not the only one', [full, { id: 'm2' }], 'fleetctl rebalance'],
  ['is the only one', [full], undefined],
])('an overcommitted machine that %s gets a remedy that can help', (_, knownMachines, command) => {
  expect(overcommitProblems(Object({ knownMachines })).map(({ remedy }) => remedy.command)).toEqual([command])
})
