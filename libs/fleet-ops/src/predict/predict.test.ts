import type { FleetUnit } from '@cluster/fleet-api/browser'
import { createPlanner } from '@cluster/scheduler'
import { readOptionsOrEmpty } from '@cluster/unit-file'
import { expect, it } from 'vitest'
import { toClusterSnapshot } from '../cluster/cluster-snapshot.ts'
import { drainChanges } from '../effects/drain.ts'
import { predictPlacementImpact } from './predict.ts'

const onFirstMachine = (name: string, line = ''): FleetUnit => ({
  name,
  options: readOptionsOrEmpty(`[Service]\nExecStart=/bin/true\n[X-Fleet]\n${line}\n`),
  targetState: 'launched',
  machineId: 'm1',
})

it('a drain places the units without a budget before the first step, as the engine does', () => {
  const snapshot = toClusterSnapshot(
    [onFirstMachine('a.service', 'MaxUnavailable=1'), onFirstMachine('b.service')],
    ['m1', 'm2', 'm3'].map((id) => ({ id, metadata: {} })),
  )
  const scenario = { changes: drainChanges(snapshot, ['m1']), drained: ['m1'] }
  const { moves } = predictPlacementImpact(createPlanner(snapshot.state), scenario, snapshot)
  expect(Object.fromEntries(moves.map(({ unit, to }) => [unit, to]))).toEqual({ 'b.service': 'm2', 'a.service': 'm3' })
})
