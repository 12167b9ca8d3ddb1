/** One unit as the API shows it at one moment, and predicates on systemd's states. */
import type { FleetUnit, FleetUnitState, UnitReason } from '@cluster/fleet-api/browser'

export type UnitStatus = {
  /** Absent: the cluster has no such unit. */
  readonly unit?: FleetUnit | undefined
  /** One for each machine that has the unit. */
  readonly states: readonly FleetUnitState[]
}

/** The state on the unit's assigned machine; otherwise the state on any machine. */
export const primaryState = ({ unit, states }: UnitStatus): FleetUnitState | undefined =>
  states.find(({ machineId }) => machineId === unit?.machineId) ?? states[0]

/** Whether the unit is running, starting or stopping. */
export const isActive = ({ activeState }: Pick<FleetUnitState, 'activeState'>): boolean =>
  activeState !== 'inactive' && activeState !== 'failed'

/** Whether the unit has finished starting and is running. */
export const isUp = ({ activeState }: Pick<FleetUnitState, 'activeState'>): boolean =>
  activeState === 'active' || activeState === 'reloading'

/** The reason that the agent reported, or one derived from systemd's states. */
export function reasonOf({ loadState, activeState, subState, report }: FleetUnitState): UnitReason {
  if (report?.reason !== undefined) return report.reason
  if (report?.job?.result === 'skipped')
    return { kind: 'condition', text: 'it was skipped: a condition of the unit is not met' }
  if (loadState !== 'loaded') return { kind: 'load', text: `systemd could not load the unit: ${loadState}` }
  return { kind: 'unknown', text: `systemd says ${activeState} (${subState})` }
}
