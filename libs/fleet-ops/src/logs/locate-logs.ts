/** Tracks where units run, so that a reader can follow their logs across machines. */

import { isGlobalUnit } from '../cluster/cluster-snapshot.ts'
import { type MachinesById, machinesById } from '../cluster/machine-label.ts'
import type { OpsContext } from '../context.ts'
import { findMachinesWithUnit, findUnits } from '../units/lookup.ts'

/** A machine that has a log of a unit. */
export type LogLocation = { readonly unit: string; readonly machineId: string }

/** The result of `locateLogs`. */
export type LogLocations = {
  readonly places: readonly LogLocation[]
  readonly machines: MachinesById
  /** Whether all the units have been destroyed. */
  readonly areGone: boolean
}

/**
 * Finds the machines that hold the current logs of units.
 *
 * @param before the result of the previous call
 */
export async function locateLogs(
  { fleet, signal }: OpsContext,
  names: readonly string[],
  before: readonly LogLocation[],
): Promise<LogLocations> {
  const [units, listed] = await Promise.all([findUnits(fleet, names, signal), fleet.listMachines(signal)])
  const machines = machinesById(listed)
  const places = await Promise.all(
    [...units.values()].map(async (unit) => {
      const ids = await findMachinesWithUnit(fleet, unit, signal)
      const own = ids.filter((id) => machines.has(id)).map((machineId) => ({ unit: unit.name, machineId }))
      // While a unit is being rescheduled, keep reading the old machine, which logs its shutdown.
      const isBetween = own.length === 0 && !isGlobalUnit(unit.name, unit.options)
      return isBetween ? before.filter((place) => place.unit === unit.name && machines.has(place.machineId)) : own
    }),
  )
  return { places: places.flat(), machines, areGone: units.size === 0 }
}
