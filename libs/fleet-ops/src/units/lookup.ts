/** Looks up stored units by name, with as few requests as possible. */

import type { FleetClient, FleetUnit, FleetUnitState } from '@cluster/fleet-api'
import { isClusterError, nearestWords } from '@cluster/prelude'
import { groupOf } from '@cluster/rollout'
import { isGlobalUnit } from '../cluster/cluster-snapshot.ts'
import type { OpsContext } from '../context.ts'
import type { UnitArgument } from '../files/unit-argument.ts'

/** With more units than this, listing all units is cheaper than requesting each one. */
export const singleRequestsMax = 8

/**
 * Finds similar unit names. Compares only the part before `@` and the suffix, because a shared suffix makes all short
 * names look alike. If the suffix is mistyped (`web.servce`), whole names are tried first.
 */
export function findSimilarUnitNames(
  { name, typed }: Pick<UnitArgument, 'name' | 'typed'>,
  known: readonly string[],
): readonly string[] {
  const isTypeOdd = typed !== name && typed.includes('.')
  const whole = isTypeOdd ? nearestWords(typed, known) : []
  if (whole.length > 0) return whole
  const stem = (text: string): string => text.replace(/(@.*)?\.[^.]*$/, '')
  const word = stem(isTypeOdd ? typed : name)
  const stems = [...new Set(known.map(stem))]
  // Suggest no near matches for a name of one or two letters: too many other names are only a few edits away.
  const near = stems.includes(word) ? [word] : word.length < 3 ? [] : nearestWords(word, stems)
  return near.flatMap((word) => known.filter((each) => stem(each) === word))
}

/** Reads the named units that exist, by name. @throws FleetApiError */
export async function findUnits(
  fleet: FleetClient,
  names: readonly string[],
  signal?: AbortSignal,
): Promise<ReadonlyMap<string, FleetUnit>> {
  const wanted = new Set(names)
  const units = await (names.length > singleRequestsMax
    ? fleet.listUnits(signal)
    : Promise.all(names.map((name) => fleet.getUnit(name, signal))))
  return new Map(units.flatMap((unit) => (unit !== undefined && wanted.has(unit.name) ? [[unit.name, unit]] : [])))
}

/** Reads the published states of the named units. @throws FleetApiError */
export async function findUnitStates(
  fleet: FleetClient,
  names: readonly string[],
  signal?: AbortSignal,
): Promise<readonly FleetUnitState[]> {
  if (names.length > singleRequestsMax) {
    const wanted = new Set(names)
    return (await fleet.listStates({}, signal)).filter(({ name }) => wanted.has(name))
  }
  return (await Promise.all(names.map((name) => fleet.listStates({ unit: name }, signal)))).flat()
}

/**
 * Like {@link findUnits}, but a unit that fleetd fails to read is returned without options, so that a corrupt unit can
 * still be destroyed. If the store is down, the delete request fails later.
 */
export async function findUnitsToDestroy(
  fleet: FleetClient,
  names: readonly string[],
  signal?: AbortSignal,
): Promise<ReadonlyMap<string, FleetUnit>> {
  const listed = names.length > singleRequestsMax ? await findUnits(fleet, names, signal) : []
  const found = new Map<string, FleetUnit>(listed)
  // Lists omit corrupt units, so request each missing name separately.
  for (const name of names.filter((name) => !found.has(name))) {
    const unit = await fleet.getUnit(name, signal).catch((error: unknown) => {
      if (isClusterError(error, 'fleet-api/server-failed')) return { name, options: [] }
      throw error
    })
    if (unit !== undefined) found.set(name, unit)
  }
  return found
}

/** IDs of the machines that publish a state for the unit. For a non-global unit, only its assigned machine counts. */
export async function findMachinesWithUnit(
  fleet: FleetClient,
  { name, options, machineId }: FleetUnit,
  signal?: AbortSignal,
): Promise<readonly string[]> {
  const machines = (await fleet.listStates({ unit: name }, signal)).map((state) => state.machineId)
  return isGlobalUnit(name, options) ? machines : machines.filter((id) => id === machineId)
}

/** The application of each of these units that has one. fleetd refuses to replace or destroy such a unit by itself. */
export async function findOwners(
  { fleet, signal }: OpsContext,
  units: readonly string[],
): Promise<ReadonlyMap<string, string>> {
  const owners = new Map<string, string>()
  if (units.length === 0) return owners
  const wanted = new Set(units.map(groupOf))
  for (const { name, groups } of await fleet.listApplications(signal)) {
    const status = groups.some((group) => wanted.has(group.name)) && (await fleet.getApplication(name, signal))
    for (const group of typeof status === 'object' ? status.groups : [])
      for (const unit of [group.name, ...group.instances.map((each) => each.unit)]) owners.set(unit, name)
  }
  return owners
}
