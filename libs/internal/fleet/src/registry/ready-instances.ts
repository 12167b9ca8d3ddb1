/** `StartAfter=` names units and templates, and waits until each has a ready instance on any machine. Pure. */
import { unitStatusOf } from '@cluster/fleet-api'
import { groupOf, type NameInstance, nameOfUnit, unitsNeededBy } from '@cluster/rollout'
import { readFleetSettings } from '@cluster/unit-file/internal'
import type { ClusterView, RegistryUnit } from './cluster-view.ts'
import type { UnitState } from './codec.ts'
import type { NameTable } from './name-store.ts'

/** The names in a unit's `StartAfter=`. */
export const startAfterOf = (unit: RegistryUnit | undefined): readonly string[] =>
  unit === undefined ? [] : readFleetSettings(unit.name, unit.options).startAfter

/** The units and templates that a job depends on; none for any other unit. */
export const unitsNeededByJob = (unit: RegistryUnit | undefined): readonly string[] =>
  unit?.settings?.isOneshot ? unitsNeededBy(unit.name, unit.options) : []

/** The ready instances of a unit or template on registered machines. */
export function* readyInstancesOf(
  { states, machines }: Pick<ClusterView, 'states' | 'machines'>,
  name: string,
): Iterable<{ readonly unit: string; readonly state: UnitState }> {
  const [, prefix] = /^(.*@)\.\w+$/.exec(name) ?? []
  const units =
    prefix === undefined
      ? [name]
      : [...states.keys()].filter((unit) => unit.startsWith(prefix) && groupOf(unit) === name)
  for (const unit of units.sort()) {
    for (const state of states.get(unit)?.values() ?? []) {
      const { kind, isServing } = unitStatusOf({ state })
      if (machines.has(state.machine) && (isServing || kind === 'finished')) yield { unit, state }
    }
  }
}

/** The instances of a unit or template that its DNS name keeps while their machines are silent. They count as ready. */
export const silentInstancesOf = (names: Pick<NameTable, 'get'>, name: string): readonly NameInstance[] =>
  names
    .get(nameOfUnit(name))
    ?.instances.filter(({ unit, isSilent }) => isSilent && [unit, groupOf(unit)].includes(name)) ?? []
