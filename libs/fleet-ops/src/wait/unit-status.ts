/** One unit as the API shows it at one moment, and predicates on systemd's states. */
import {
  type FleetUnit,
  type FleetUnitState,
  isUnitRunning,
  type UnitFailureReason,
  unitStatusOf,
} from '@cluster/fleet-api'

/** What the cluster knows about a unit: its stored record, and the states that machines report. */
export type UnitWithStates = {
  /** Absent: the cluster has no such unit. */
  readonly unit?: FleetUnit | undefined
  /** The unit's published systemd states: one for each machine that has the unit. */
  readonly states: readonly FleetUnitState[]
}

/** The state on the unit's assigned machine; otherwise the state on any machine. */
export const primaryUnitState = ({ unit, states }: UnitWithStates): FleetUnitState | undefined =>
  states.find(({ machineId }) => machineId === unit?.machineId) ?? states[0]

/** Whether the unit is running, starting or stopping. */
export const isActiveOrChanging = ({ activeState }: Pick<FleetUnitState, 'activeState'>): boolean =>
  activeState !== 'inactive' && activeState !== 'failed'

/** Whether fleet no longer reports the unit as launched, and no machine runs it. */
export const isStopped = ({ unit, states }: UnitWithStates): boolean =>
  unit?.currentState !== 'launched' && !states.some(isActiveOrChanging)

/** The reason of a run's status. If no cause was observed, it says what state the unit is in. */
export function deriveUnitFailureReason(state: FleetUnitState): UnitFailureReason {
  const { activeState, subState, report } = state
  const { kind, reason } = unitStatusOf({ state })
  if (reason !== undefined) return reason
  if (kind === 'starting' && isUnitRunning(state))
    return { kind: 'not-ready', text: 'its health check has not passed yet' }
  if (report?.fetch !== undefined) return { kind: 'fetching', text: 'its secrets, files or image are being fetched' }
  if (report?.job?.result === 'skipped')
    return { kind: 'condition', text: 'it was skipped: a condition of the unit is not met' }
  return { kind: 'unknown', text: `systemd says ${activeState} (${subState})` }
}

/**
 * Whether fleet reports the unit in a state. With `hash`, its machine must also have that text: right after a
 * replacement, the state of the old text may still be published.
 */
export function hasReachedState(state: string, { unit, states }: UnitWithStates, hash?: string): boolean {
  if (unit === undefined || unit.currentState !== state) return false
  if (hash === undefined || state === 'inactive') return true
  return states.some((published) => published.machineId === unit.machineId && published.hash === hash)
}

/** Agents report no result for a load or a stop. For this long after the request, an unchanged state may be stale. */
export const staleStateGraceMs = 2000

/** Whether a unit's active state, systemd invocation ID, last job and failure reason are the same as before. */
export const isUnitStateUnchanged = (
  before: FleetUnitState | undefined,
  { activeState, report }: FleetUnitState,
): boolean =>
  before?.activeState === activeState &&
  before.report?.invocation === report?.invocation &&
  before.report?.job?.kind === report?.job?.kind &&
  before.report?.job?.result === report?.job?.result &&
  before.report?.reason?.text === report?.reason?.text
