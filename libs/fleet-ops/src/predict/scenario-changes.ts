/** Building blocks of what-if scenarios. */
import type { FleetUnit } from '@cluster/fleet-api/browser'
import type { Amounts, ClusterChange, Planner, Unit } from '@cluster/scheduler'
import { differInLabels } from '@cluster/scheduler/internal'
import { type ClusterSnapshot, toSchedulerUnits } from '../cluster/cluster-snapshot.ts'

/** Placeholder IDs for added machines. */
export function newIds(count: number, machines: ReadonlySet<string>): readonly string[] {
  const ids: string[] = []
  for (let number = 1; ids.length < count; number++) {
    const id = `new-machine-${String(number).padStart(String(count).length, '0')}`
    if (!machines.has(id)) ids.push(id)
  }
  return ids
}

/** The size of a machine that a scenario adds without naming one: the median memory and CPU of the present machines. */
export function typicalCapacity({ state }: ClusterSnapshot): Amounts | undefined {
  const medians = ['memory', 'cpu'].flatMap((name) => {
    const sizes = state.machines.flatMap(({ capacity }) => capacity?.[name] ?? []).sort((one, other) => one - other)
    const median = sizes[(sizes.length - 1) >> 1]
    return median === undefined ? [] : [[name, median] as const]
  })
  return medians.length === 0 ? undefined : Object.fromEntries(medians)
}

/** The changes for new, edited and removed units, and for the others whose implicit `MachineOf=` or home they alter. */
export function unitChanges(
  planner: Planner,
  snapshot: ClusterSnapshot,
  put: readonly FleetUnit[],
  removed: readonly string[] = [],
): readonly ClusterChange[] {
  const after = new Map([...snapshot.units, ...put.map((unit) => [unit.name, unit] as const)])
  for (const name of removed) after.delete(name)
  const tiesOf = ({ requirements, constraints }: Unit): string => JSON.stringify([requirements.machineOf, constraints])
  const tiesBefore = new Map(snapshot.state.units.map((unit) => [unit.name, tiesOf(unit)]))
  const isPut = new Set(put.map(({ name }) => name))
  const inPlace = (unit: Unit): Unit => {
    const placed = { ...unit, machine: planner.placeOf(unit.name) }
    const isSame = !differInLabels(planner.unitByName(unit.name) ?? unit, unit)
    return isSame ? placed : { ...placed, constraints: { ...unit.constraints, requiresNewLabels: true } }
  }
  const changed = toSchedulerUnits([...after.values()], snapshot.homes).filter(
    (unit) => isPut.has(unit.name) || tiesOf(unit) !== tiesBefore.get(unit.name),
  )
  return [
    ...removed.map((unit) => ({ kind: 'remove-unit', unit }) as const),
    ...changed.map((unit) => ({ kind: 'put-unit', unit: inPlace(unit) }) as const),
  ]
}
