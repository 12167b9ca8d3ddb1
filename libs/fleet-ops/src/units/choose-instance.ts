/** Chooses the unit in which `exec` and `run` start a command. */
import { type FleetUnit, type FleetUnitState, isUnitRunning, unitStatusOf } from '@cluster/fleet-api/browser'
import type { OpsContext } from '../context.ts'
import { findUnitStates } from './lookup.ts'
import { requireOneUnit } from './require-name.ts'
import { resolveName } from './resolve-names.ts'

/**
 * The one unit that a name stands for, or the best instance of a template. `isChosen` tells the latter.
 *
 * @throws the errors of `requireOneUnit`
 */
export async function chooseUnit(context: OpsContext, typed: string) {
  const { kind, units } = await resolveName(context, typed)
  const names = units.map(({ name }) => name)
  const instance =
    kind === 'template' ? bestInstance(units, await findUnitStates(context.fleet, names, context.signal)) : undefined
  return { name: (instance ?? (await requireOneUnit(context, typed))).name, isChosen: instance !== undefined }
}

/** The first instance that serves; otherwise one that runs, one that is loaded, or any. */
function bestInstance(units: readonly FleetUnit[], states: readonly FleetUnitState[]): FleetUnit | undefined {
  const byName = new Map(units.map((unit) => [unit.name, unit]))
  const placed = states.filter(({ name, machineId }) => (byName.get(name)?.machineId ?? machineId) === machineId)
  const preferences = [(state: FleetUnitState) => unitStatusOf({ state }).isReady, isUnitRunning, () => true]
  for (const isPreferred of preferences) {
    const names = new Set(placed.filter(isPreferred).map(({ name }) => name))
    const found = units.find(({ name }) => names.has(name))
    if (found !== undefined) return found
  }
  return units[0]
}
