import { catchUnsupportedRoute, type FleetUnitState } from '@cluster/fleet-api/browser'
import { isMachineUp, machinesById } from '../cluster/machine-label.ts'
import { readKnownMachines } from '../cluster/read-snapshot.ts'
import type { OpsContext } from '../context.ts'
import { classifyUnits, type UnitHealth } from './unit-health.ts'

/** The status of every unit on every machine, as `readClusterStatus` counts them. @throws FleetApiError */
export async function readUnitStatuses(
  context: OpsContext,
  states?: readonly FleetUnitState[],
): Promise<readonly UnitHealth[]> {
  const { fleet, signal } = context
  const [units, reported, known, anomalies] = await Promise.all([
    fleet.listUnits(signal),
    states ?? fleet.listStates({}, signal),
    readKnownMachines(context),
    catchUnsupportedRoute(fleet.anomalies(signal)),
  ])
  const knownMachines = [...known.values()]
  const machines = machinesById(knownMachines.filter(isMachineUp))
  return classifyUnits({
    units,
    states: reported,
    machines,
    knownMachines,
    anomalies: anomalies === 'unsupported' ? undefined : anomalies,
  })
}
