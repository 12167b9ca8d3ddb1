/** Building blocks of what-if scenarios. */

import type { FleetUnit } from '@cluster/fleet-api'
import type { Amounts, ClusterChange, Machine, Unit } from '@cluster/scheduler'
import { architectureKey, differInLabels } from '@cluster/scheduler/internal'
import { type FleetSnapshot, toSchedulerUnits } from '../cluster/cluster-snapshot.ts'
import { type ClusterMirror, deriveOnce } from '../mirror/cluster-mirror.ts'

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
export function typicalCapacity({ state }: FleetSnapshot): Amounts | undefined {
  const medians = ['memory', 'cpu'].flatMap((name) => {
    const sizes = state.machines.flatMap(({ capacity }) => capacity?.[name] ?? []).sort((one, other) => one - other)
    const median = sizes[(sizes.length - 1) >> 1]
    return median === undefined ? [] : [[name, median] as const]
  })
  return medians.length === 0 ? undefined : Object.fromEntries(medians)
}

/** The metadata with the median architecture of the present machines; empty if they publish none. */
function typicalArchitecture({ state }: FleetSnapshot): Machine['metadata'] {
  const all = state.machines.flatMap(({ metadata }) => metadata[architectureKey] ?? []).sort()
  const median = all[(all.length - 1) >> 1]
  return median === undefined ? {} : { [architectureKey]: median }
}

/** Adds a machine. Its labels count as an operator's. Its size and architecture are typical, unless they are given. */
export function newMachineChange(cluster: ClusterMirror, { id, metadata, capacity: given }: Machine): ClusterChange {
  const capacity = { ...deriveOnce(cluster, typicalCapacity), ...given }
  const published = { ...deriveOnce(cluster, typicalArchitecture), ...metadata }
  return { kind: 'put-machine', machine: { id, metadata: published, apiMetadata: metadata, capacity } }
}

/** The changes for new, edited and removed units, and for the others whose implicit `MachineOf=` or home they alter. */
export function unitChanges(
  cluster: ClusterMirror,
  put: readonly FleetUnit[],
  removed: readonly string[] = [],
): readonly ClusterChange[] {
  const planner = cluster.planner()
  const after = new Map([...cluster.units, ...put.map((unit) => [unit.name, unit] as const)])
  for (const name of removed) after.delete(name)
  const tiesOf = ({ requirements, constraints }: Unit): string => JSON.stringify([requirements.machineOf, constraints])
  const tiesBefore = new Map(cluster.state.units.map((unit) => [unit.name, tiesOf(unit)]))
  const isPut = new Set(put.map(({ name }) => name))
  const inPlace = (unit: Unit): Unit => {
    const placed = { ...unit, machine: planner.placeOf(unit.name) }
    const isSame = !differInLabels(planner.unitByName(unit.name) ?? unit, unit)
    return isSame ? placed : { ...placed, constraints: { ...unit.constraints, requiresNewLabels: true } }
  }
  const changed = toSchedulerUnits([...after.values()], cluster).filter(
    (unit) => isPut.has(unit.name) || tiesOf(unit) !== tiesBefore.get(unit.name),
  )
  return [
    ...removed.map((unit) => ({ kind: 'remove-unit', unit }) as const),
    ...changed.map((unit) => ({ kind: 'put-unit', unit: inPlace(unit) }) as const),
  ]
}

/** The scheduler's units, with these changes. */
export function unitsAfterChanges({ state }: FleetSnapshot, changes: readonly ClusterChange[]): readonly Unit[] {
  if (changes.length === 0) return state.units
  const units = new Map(state.units.map((unit) => [unit.name, unit]))
  for (const change of changes) {
    if (change.kind === 'put-unit') units.set(change.unit.name, change.unit)
    else if (change.kind === 'remove-unit') units.delete(change.unit)
  }
  return [...units.values()]
}
