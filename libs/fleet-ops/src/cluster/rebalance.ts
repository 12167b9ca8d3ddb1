/** Follows a rebalance, which the leader carries out by itself. */
import { type FleetSteps, type FleetUnitState, isUnitReady } from '@cluster/fleet-api/browser'
import { isClusterError } from '@cluster/prelude'
import { rebalanceCause } from '@cluster/rollout/internal'
import type { RebalanceMove } from '@cluster/scheduler'
import type { OpsContext } from '../context.ts'
import { poll } from '../wait/poll.ts'
import { readSteps, stepWaitsOf } from './step-progress.ts'

/** How many units a rebalance moves at most, unless it is told otherwise. */
export const defaultRebalanceMoves = 5

type Move = Pick<RebalanceMove, 'unit' | 'from' | 'to'> & { readonly movesWith?: string | undefined }

/** How a move has ended. `dropped`: it no longer fitted, or was withdrawn. `failed`: the unit has moved, and is not ready. */
export type RebalanceMoveOutcome = Move & {
  readonly outcome: 'moved' | 'dropped' | 'failed'
  /** On the new machine. */
  readonly state?: FleetUnitState | undefined
}

export type RebalanceEvent =
  | ({ readonly kind: 'ended' } & RebalanceMoveOutcome)
  /** `waitsFor`: why the next step has not begun. */
  | { readonly kind: 'moving'; readonly left: number; readonly waitsFor: readonly string[] }

/** The moves of a rebalance that are under way or still to come. */
export function openRebalanceMoves({ groups, requests }: FleetSteps): readonly Move[] {
  const underWay = groups.flatMap(({ steps }) => steps).filter(({ cause }) => cause.kind === rebalanceCause)
  const open = [...underWay, ...requests.filter(({ cause }) => cause === rebalanceCause)]
  return [...new Map(open.map(({ unit, machineId = '', to = '' }) => [unit, { unit, from: machineId, to }])).values()]
}

/**
 * Reports each move when its step is over, which is when the unit has been ready for `MinReadySec=`.
 * @returns false if `timeoutMs` passes first; the rebalance goes on
 * @throws FleetApiError
 */
export function followRebalance(
  context: OpsContext,
  moves: readonly Move[],
  timeoutMs?: number,
): AsyncGenerator<RebalanceEvent, boolean> {
  const { fleet, signal } = context
  const left = new Set(moves)
  return poll<RebalanceEvent>(context, {
    async *attempt() {
      const steps = await readSteps(context)
      const open = new Set(openRebalanceMoves(steps).map(({ unit }) => unit))
      for (const move of left) {
        if (open.has(move.movesWith ?? move.unit)) continue
        const [unit, states] = await Promise.all([
          fleet.getUnit(move.unit, signal),
          fleet.listStates({ unit: move.unit }, signal),
        ])
        const state = states.find(({ machineId }) => machineId === move.to)
        const isDue = unit?.targetState === 'launched' && move.movesWith === undefined
        const hasFailed = state?.activeState === 'failed' || (isDue && (state === undefined || !isUnitReady(state)))
        left.delete(move)
        yield {
          kind: 'ended',
          ...move,
          state,
          outcome: unit?.machineId !== move.to ? 'dropped' : hasFailed ? 'failed' : 'moved',
        }
      }
      if (left.size > 0) yield { kind: 'moving', left: left.size, waitsFor: stepWaitsOf(steps, [...open]) }
      return left.size === 0
    },
    isRetryable: (error) => isClusterError(error),
    firstPauseMs: 100,
    pauseMsMax: 1000,
    timeoutMs,
  })
}
