/** Moves a unit, with its companions, to another machine as a step, and waits until it is ready there. */

import type { OpsContext } from '../context.ts'
import { createMoveCheck, type MoveResult } from '../effects/move.ts'
import { type ClusterMirror, refreshMirror } from '../mirror/cluster-mirror.ts'
import { poll } from '../wait/poll.ts'

/** The options of `moveUnit`. */
export type MoveOptions = {
  /** The cluster before the move. */
  readonly snapshot: ClusterMirror
  /** The ID of the new machine. Absent: the best one that fits. */
  readonly to?: string | undefined
  /** Go ahead although the unit's data stays behind. */
  readonly leavesData?: boolean | undefined
  /** Instances that are unavailable already do not count against the budget, and a running job is ended. */
  readonly isForced?: boolean | undefined
  /** Absent: no limit. */
  readonly timeoutMs?: number | undefined
}

/** The progress that `moveUnit` yields. */
export type MoveEvent =
  /** The request is stored. It stays in effect, whatever happens to this operation. */
  | { readonly kind: 'requested'; readonly from?: string | undefined; readonly companions: readonly string[] }
  /** `waitsFor`: why the step has not begun, or why the unit has not stopped on its old machine. */
  | { readonly kind: 'moving'; readonly waitsFor: readonly string[] }

/** @throws FleetApiError, with status 409 and the reason if the move is refused */
export async function* moveUnit(
  context: OpsContext,
  name: string,
  { snapshot: before, to, leavesData, isForced, timeoutMs }: MoveOptions,
): AsyncGenerator<MoveEvent, MoveResult> {
  const { fleet, signal } = context
  const reply = await fleet.requestStep(name, { kind: 'move', to, leavesData, isForced }, signal)
  if (reply === 'no-such-unit') return { kind: reply }
  const check = createMoveCheck(before, name, reply)
  let result = check(before, 0)
  if (result.kind !== 'timeout') return result
  yield { kind: 'requested', from: reply.from, companions: reply.companions }
  yield* poll<MoveEvent>(context, {
    async *attempt(elapsedMs) {
      result = check(await refreshMirror(context, before), elapsedMs())
      if (result.kind === 'timeout') yield { kind: 'moving', waitsFor: result.waitsFor }
      return result.kind !== 'timeout'
    },
    timeoutMs,
  })
  return result
}
