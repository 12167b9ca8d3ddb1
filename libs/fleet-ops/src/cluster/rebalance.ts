/** Proposes a rebalance and follows it. The leader carries it out by itself. */

import type { FleetRebalancePlan } from '@cluster/fleet-api'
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

/** What `proposeRebalance` finds. A plan without moves means that no layout within `maxMoves` is more even. */
export type RebalanceProposal =
  | { readonly kind: 'under-way'; readonly moves: readonly PlannedMove[] }
  | { readonly kind: 'plan'; readonly plan: FleetRebalancePlan }

/**
 * Plans a rebalance of at most `maxMoves` moves (default 5), unless one is under way. It changes nothing: pass the plan's
 * moves to the client's `startRebalance`.
 * @throws FleetApiError
 */
export async function proposeRebalance(
  { fleet, signal }: OpsContext,
  { maxMoves = defaultRebalanceMoves }: { readonly maxMoves?: number | undefined } = {},
): Promise<RebalanceProposal> {
  const moves = findOpenRebalanceMoves(await fleet.listSteps(signal))
  if (moves.length > 0) return { kind: 'under-way', moves }
  return { kind: 'plan', plan: await fleet.planRebalance({ maxMoves }, signal) }
}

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
