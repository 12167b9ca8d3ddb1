/** Applies the engine's tasks to a cluster state, with the same preconditions as the writes to the store. */

import { checkTaskList, readState } from './input.ts'
import type { ClusterInput, ClusterState, Unit } from './model.ts'
import type { EngineTask } from './rules/reason.ts'

/**
 * Returns the state after the tasks. As with the engine's conditional writes, a unit is unscheduled only if it is still
 * on that machine, and scheduled only if it has none. A task for an unknown unit changes `orphanTargets`.
 */
export function applyTasks<UnitData = unknown, MachineData = unknown>(
  given: ClusterInput<UnitData, MachineData>,
  tasks: readonly EngineTask[],
): ClusterState<UnitData, MachineData> {
  const state = readState(given)
  checkTaskList(tasks)
  const placed = state.units.flatMap(({ name, machine }) => (machine === undefined ? [] : [[name, machine] as const]))
  const orphans = (state.orphanTargets ?? []).map(({ unit, machine }) => [unit, machine] as const)
  const targets = new Map<string, string>([...orphans, ...placed])
  for (const { kind, unit, machine } of tasks) {
    if (kind === 'schedule' && !targets.has(unit)) targets.set(unit, machine)
    if (kind === 'unschedule' && targets.get(unit) === machine) targets.delete(unit)
  }
  const units = state.units.map(({ machine: _, ...unit }) => {
    const machine = targets.get(unit.name)
    // The compiler cannot see that a rest keeps the generic `data`.
    return (machine === undefined ? unit : { ...unit, machine }) as Unit<UnitData>
  })
  const names = new Set(units.map(({ name }) => name))
  const orphanTargets = [...targets].flatMap(([unit, machine]) => (names.has(unit) ? [] : [{ unit, machine }]))
  const { orphanTargets: _, ...rest } = state
  return { ...rest, units, ...(orphanTargets.length === 0 ? {} : { orphanTargets }) }
}
