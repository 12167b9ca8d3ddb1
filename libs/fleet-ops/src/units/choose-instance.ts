/** Chooses the unit in which `exec` and `run` start a command. */
import { type FleetUnit, isHealthyStatus, isUnitRunning } from '@cluster/fleet-api'
import { readUnitStatuses } from '../health/status.ts'
import type { UnitHealth } from '../health/unit-health.ts'
import { requireOneUnit, unknownNameError } from './require-name.ts'
import { type NameContext, resolveName } from './resolve-names.ts'

/**
 * The one unit that a name stands for, or the best instance of a template. `isChosen` tells the latter.
 *
 * @throws FleetOpsError `fleet-ops/not-found`; the errors of `requireOneUnit`
 */
export async function chooseUnit(
  context: NameContext,
  typed: string,
): Promise<{ readonly name: string; readonly isChosen: boolean }> {
  const resolved = await resolveName(context, typed)
  if (!resolved.exists) throw await unknownNameError(context, resolved)
  const { kind, units } = resolved
  const instance = kind === 'template' ? bestInstance(units, await readUnitStatuses(context)) : undefined
  return { name: (instance ?? (await requireOneUnit(context, typed))).name, isChosen: instance !== undefined }
}

const preferences: readonly ((health: UnitHealth) => boolean)[] = [
  (health) => health.isReady && isHealthyStatus(health),
  ({ isReady }) => isReady,
  ({ state }) => state !== undefined && isUnitRunning(state),
  ({ state }) => state !== undefined,
]

/** The first instance that is ready and healthy; otherwise one that is ready, one that runs, one that is loaded, or any. */
function bestInstance(units: readonly FleetUnit[], healths: readonly UnitHealth[]): FleetUnit | undefined {
  // A stray is a copy on a machine that should not have the unit, and an unknown one has an old state.
  const current = healths.filter(({ kind }) => kind !== 'stray' && kind !== 'unknown')
  for (const isPreferred of preferences) {
    const names = new Set(current.filter(isPreferred).map(({ name }) => name))
    const found = units.find(({ name }) => names.has(name))
    if (found !== undefined) return found
  }
  return units[0]
}
