import { expect, it } from 'vitest'
import { problemText } from './problem.ts'

it.each([
  'machine revoke m1',
  'machine replace m1',
  'machine forget m1',
  'store remove m1',
  'cluster recover',
  'cluster restore FILE',
  'data restore db',
  'destroy db',
  'secret init --force',
  'move db --leave-data',
])('no problem advises "%s" first', (words) => {
  const given = { text: 'if so', command: `fleetctl ${words}` }
  expect(problemText('away', '', given).remedy).toMatchObject({ command: 'fleetctl doctor', lastResort: given })
})
