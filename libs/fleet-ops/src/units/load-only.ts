/** Keeps `start` and `restart` from running a job that the operator has not named by itself. */
import type { ApplicationStatus, FleetUnit } from '@cluster/fleet-api'
import { groupOf } from '@cluster/rollout'
import { describeUnit, triggeredUnitName } from '@cluster/unit-file/internal'
import type { OpsContext } from '../context.ts'
import type { UnitSelection } from './resolve-names.ts'

/**
 * Returns a test of whether a stored unit is meant to stay loaded. An application says that of its units. Any other unit
 * does if a timer, path or socket starts it, or if it is a Quadlet job without `[Install]`.
 */
export function createLoadOnlyCheck(
  stored: readonly FleetUnit[],
  applications: readonly ApplicationStatus[],
): (unit: FleetUnit) => boolean {
  const groups = new Map(applications.flatMap((each) => each.groups).map((group) => [group.name, group]))
  const triggers = new Map(stored.map(({ name, options }) => [triggeredUnitName(name, options), name]))
  return (unit) => {
    const trigger = triggers.get(unit.name)
    // The service of a socket is a server, which an operator may keep running.
    if (trigger?.endsWith('.socket') && unit.targetState === 'launched') return false
    const group = groups.get(groupOf(unit.name))
    return group === undefined ? trigger !== undefined || isManualContainer(unit) : group.isLoadOnly === true
  }
}

function isManualContainer({ options }: FleetUnit): boolean {
  const { endsAfterRun, quadletType } = describeUnit({ options })
  return endsAfterRun && quadletType === 'Container' && !options.some(({ section }) => section === 'Install')
}

/**
 * Divides a selection into the units to run and those to leave loaded. Spares and units that are being removed are in
 * neither, because the leader may destroy them at any time. A unit that is named by itself always runs.
 *
 * @throws FleetApiError
 */
export async function selectUnitsToRun(
  { fleet, signal }: OpsContext,
  { units, implied }: UnitSelection,
): Promise<{ readonly toRun: readonly FleetUnit[]; readonly loadOnly: readonly FleetUnit[] }> {
  if (implied.size === 0) return { toRun: units, loadOnly: [] }
  const applications = await fleet.listApplications(signal)
  const selected = new Set([...implied].map(groupOf))
  const temporary = new Set<string>()
  for (const { name } of applications.filter(({ groups }) => groups.some((group) => selected.has(group.name)))) {
    const status = await fleet.getApplication(name, signal)
    const instances = status === 'no-such-application' ? [] : status.groups.flatMap(({ instances }) => instances)
    for (const { unit, role } of instances) if (role !== 'regular') temporary.add(unit)
  }
  const stored = await fleet.listUnits(signal)
  const lasting = new Set(stored.map(({ name }) => name).filter((name) => !temporary.has(name)))
  const isLoadOnly = createLoadOnlyCheck(stored, applications)
  return {
    toRun: units.filter((unit) => !implied.has(unit.name) || (lasting.has(unit.name) && !isLoadOnly(unit))),
    loadOnly: units.filter((unit) => implied.has(unit.name) && lasting.has(unit.name) && isLoadOnly(unit)),
  }
}
