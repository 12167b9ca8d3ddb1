/**
 * fleet's agent: one machine → the units it should have → its tasks. Planned with `fleetPolicy`; the results
 * must match exactly.
 */

import { fleetPolicy } from '@cluster/scheduler'
import {
  computeTargetUnits,
  type LocalMachine,
  type MachineTask,
  planMachine,
  type TargetUnit,
} from '@cluster/scheduler/internal'
import { differences } from '../differences.ts'
import { currentUnits, machineOf, unitOf } from '../fleet-units.ts'
import { objectIn, objectsIn, type RecordedCase, recordedFiles, textIn } from '../recorded-cases.ts'
import type { Difference, VectorSet } from '../vector-set.ts'

export const fleetAgent: VectorSet = {
  name: 'fleet-agent',
  cases: (folder) =>
    recordedFiles(folder, ['current', 'desired', 'tasks']).flatMap(({ file, cases }) =>
      cases.map((recorded) => ({
        name: `${file}: ${textIn(recorded, 'name')}`,
        run: () => ('machine' in recorded ? compareRound(recorded) : compareTasks(recorded)),
      })),
    ),
}

/** Compares the agent's tasks, for a case that lists the target units directly. */
function compareTasks(recorded: RecordedCase): readonly Difference[] {
  const units = objectsIn(recorded, 'desired').map((each): TargetUnit => unitOf(each))
  return differences(recorded['tasks'], tasksOf(recorded, units), 'tasks')
}

/** Compares both the target units and the tasks, for a case that gives the registry's content. */
function compareRound(recorded: RecordedCase): readonly Difference[] {
  const units = objectsIn(recorded, 'units').map((each) => {
    const target = each['target']
    return typeof target === 'string' ? { ...unitOf(each), machine: target } : unitOf(each)
  })
  const own: LocalMachine = {
    ...machineOf(objectIn(recorded, 'machine')),
    isRegistered: recorded['registryMachineID'] !== '',
  }
  const target = computeTargetUnits({ machines: [own], units }, own, fleetPolicy)
  return [
    ...differences(recorded['desired'], target.units.map(recordedTarget), 'desired'),
    ...differences(recorded['tasks'], tasksOf(recorded, target.units), 'tasks'),
  ]
}

const tasksOf = (recorded: RecordedCase, units: readonly TargetUnit[]): readonly (readonly string[])[] =>
  planMachine({ units, isCertain: true }, currentUnits(recorded['current']), fleetPolicy).map(recordedTask)

const recordedTarget = ({ name, targetState, unknownTargetState, hash }: TargetUnit): RecordedCase => ({
  name,
  targetState: targetState ?? unknownTargetState ?? '',
  hash,
})

const taskTypes = {
  load: 'LoadUnit',
  unload: 'UnloadUnit',
  reload: 'ReloadUnitFiles',
  stop: 'StopUnit',
  start: 'StartUnit',
  // fleet has no such task
  restart: 'RestartUnit',
} as const

const recordedTask = (task: MachineTask): readonly string[] => [
  taskTypes[task.kind],
  task.kind === 'reload' ? '' : task.unit,
  task.reason,
]
