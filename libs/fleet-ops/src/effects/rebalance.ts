/** Decides which moves of a rebalance are over, and how they have ended. */

import { type FleetSteps, type FleetUnit, type FleetUnitState, isUnitReady } from '@cluster/fleet-api'
import { rebalanceCause } from '@cluster/rollout'
import type { RebalanceMove } from '@cluster/scheduler'

/** One move of a rebalance. `from` and `to` are machine IDs; `movesWith` is the unit that takes a companion along. */
export type PlannedMove = Pick<RebalanceMove, 'unit' | 'from' | 'to'> & { readonly movesWith?: string | undefined }

/** How a move has ended. `dropped`: it no longer fitted, or was withdrawn. `failed`: the unit has moved, and is not ready. */
export type RebalanceMoveOutcome = PlannedMove & {
  readonly outcome: 'moved' | 'dropped' | 'failed'
  /** On the new machine. */
  readonly state?: FleetUnitState | undefined
}

/** The moves of a rebalance that are under way or still to come. */
export function findOpenRebalanceMoves({ groups, requests }: FleetSteps): readonly PlannedMove[] {
  const underWay = groups.flatMap(({ steps }) => steps).filter(({ cause }) => cause.kind === rebalanceCause)
  const open = [...underWay, ...requests.filter(({ cause }) => cause === rebalanceCause)]
  return [...new Map(open.map(({ unit, machineId = '', to = '' }) => [unit, { unit, from: machineId, to }])).values()]
}

/** The outcome of a move that is no longer open. */
export function judgeRebalanceMove(
  move: PlannedMove,
  { unit, states }: { readonly unit: FleetUnit | undefined; readonly states: readonly FleetUnitState[] },
): RebalanceMoveOutcome {
  const state = states.find(({ machineId }) => machineId === move.to)
  const isDue = unit?.targetState === 'launched' && move.movesWith === undefined
  const hasFailed = state?.activeState === 'failed' || (isDue && (state === undefined || !isUnitReady(state)))
  return { ...move, state, outcome: unit?.machineId !== move.to ? 'dropped' : hasFailed ? 'failed' : 'moved' }
}
