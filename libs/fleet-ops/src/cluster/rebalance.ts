/** Follows a rebalance, which the leader carries out by itself. */

import type { OpsContext } from '../context.ts'
import {
  findOpenRebalanceMoves,
  judgeRebalanceMove,
  type PlannedMove,
  type RebalanceMoveOutcome,
} from '../effects/rebalance.ts'
import { poll } from '../wait/poll.ts'
import { stepWaitsOf } from './step-progress.ts'

/** How many units a rebalance moves at most, unless it is told otherwise. */
export const defaultRebalanceMoves = 5

/** The progress of `followRebalance`. */
export type RebalanceEvent =
  | ({ readonly kind: 'ended' } & RebalanceMoveOutcome)
  /** `waitsFor`: why the next step has not begun. */
  | { readonly kind: 'moving'; readonly left: number; readonly waitsFor: readonly string[] }

/**
 * Reports each move when its step is over, which is when the unit has been ready for `MinReadySec=`.
 * @returns false if `timeoutMs` passes first; the rebalance goes on
 * @throws FleetApiError
 */
export function followRebalance(
  context: OpsContext,
  moves: readonly PlannedMove[],
  { timeoutMs }: { readonly timeoutMs?: number | undefined } = {},
): AsyncGenerator<RebalanceEvent, boolean> {
  const { fleet, signal } = context
  const left = new Set(moves)
  return poll<RebalanceEvent>(context, {
    async *attempt() {
      const steps = await fleet.listSteps(signal)
      const open = new Set(findOpenRebalanceMoves(steps).map(({ unit }) => unit))
      for (const move of left) {
        if (open.has(move.movesWith ?? move.unit)) continue
        const [unit, states] = await Promise.all([
          fleet.getUnit(move.unit, signal),
          fleet.listStates({ unit: move.unit }, signal),
        ])
        left.delete(move)
        yield { kind: 'ended', ...judgeRebalanceMove(move, { unit, states }) }
      }
      if (left.size > 0) yield { kind: 'moving', left: left.size, waitsFor: stepWaitsOf(steps, [...open]) }
      return left.size === 0
    },
    timeoutMs,
  })
}
