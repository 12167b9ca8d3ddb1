/** Moves a unit, with its companions, to another machine as a step, and waits until it is ready there. */
import { isClusterError } from '@cluster/prelude'
import { type FleetSnapshot, readSnapshot } from '../cluster/read-snapshot.ts'
import { readSteps, stepWaitsOf, unitsInMoveSteps } from '../cluster/step-progress.ts'
import type { OpsContext } from '../context.ts'
import { createArrivalCheck, type DrainArrivals } from '../effects/arrivals.ts'
import { poll } from '../wait/poll.ts'

/** The options of `moveUnit`. */
export type MoveOptions = {
  /** The cluster before the move. */
  readonly snapshot: FleetSnapshot
  /** The ID of the new machine. Absent: the best one that fits. */
  readonly to?: string | undefined
  /** Go ahead although the unit's data stays behind. */
  readonly leavesData?: boolean | undefined
  /** Members that are unavailable already do not count against the budget. */
  readonly isForced?: boolean | undefined
  /** Absent: no limit. */
  readonly timeoutMs?: number | undefined
}

/** The progress that `moveUnit` yields. */
export type MoveEvent =
  /** The request is stored. It stays in effect, whatever happens to this operation. */
  | { readonly kind: 'requested'; readonly from?: string | undefined; readonly companions: readonly string[] }
  /** `waitsFor`: why the step has not begun. */
  | { readonly kind: 'moving'; readonly waitsFor: readonly string[] }

/** How `moveUnit` has ended. A timeout is a result, and the request stays in effect. */
export type MoveResult =
  | { readonly kind: 'no-such-unit' }
  | { readonly kind: 'already-there'; readonly machine: string }
  /** The unit is inactive or destroyed. Its next start is on `machine`, or on any machine if that is absent. */
  | { readonly kind: 'new-home'; readonly machine: string | undefined }
  /** The leader has dropped the request, because the unit no longer fits on the new machine. */
  | { readonly kind: 'dropped' }
  /** `machine`: where the unit is, if it has moved. */
  | { readonly kind: 'timeout'; readonly machine: string | undefined; readonly waitsFor: readonly string[] }
  /** The move has succeeded if `failed` is empty. */
  | ({ readonly kind: 'moved'; readonly machine: string } & Pick<DrainArrivals, 'failed'>)

/** A unit that is still on its machine so long after its request and its step have gone will not move. */
const droppedAfterMs = 5000

/** @throws FleetApiError, with status 409 and the reason if the move is refused */
export async function* moveUnit(
  context: OpsContext,
  name: string,
  { snapshot: before, to, leavesData, isForced, timeoutMs }: MoveOptions,
): AsyncGenerator<MoveEvent, MoveResult> {
  const { fleet, signal } = context
  const reply = await fleet.requestStep(name, { kind: 'move', to, leavesData, isForced }, signal)
  if (reply === 'no-such-unit') return { kind: reply }
  const { from = '', companions } = reply
  if (reply.to === from) return { kind: 'already-there', machine: from }
  const { targetState = 'inactive' } = before.units.get(name) ?? {}
  if (targetState === 'inactive') return { kind: 'new-home', machine: reply.to }
  yield { kind: 'requested', from, companions }
  const checkArrivals = createArrivalCheck(before, new Set([from]))
  const units = [name, ...companions]
  let result: MoveResult = { kind: 'timeout', machine: undefined, waitsFor: [] }
  let idleSinceMs: number | undefined
  yield* poll<MoveEvent>(context, {
    async *attempt(elapsedMs) {
      // In this order, a step that is over has moved its unit in the snapshot.
      const steps = await readSteps(context)
      const now = await readSnapshot(fleet, signal)
      const place = now.units.get(name)?.machineId
      const machine = place === from ? undefined : place
      const isAsked = steps.requests.some(({ kind, unit }) => kind === 'move' && unit === name)
      const isInStep = unitsInMoveSteps(steps).includes(name)
      const waitsFor = machine === undefined ? stepWaitsOf(steps, units) : []
      idleSinceMs = isAsked || isInStep || machine !== undefined ? undefined : (idleSinceMs ?? elapsedMs())
      result = { kind: 'timeout', machine, waitsFor }
      if (machine !== undefined) {
        // A companion that had no machine before, and has none now, is not waited for.
        const awaited = units.filter((unit) =>
          [before, now].some((each) => each.units.get(unit)?.machineId !== undefined),
        )
        const { starting, failed } = checkArrivals(now, awaited, elapsedMs())
        if (failed.length > 0 || (starting.length === 0 && !isInStep)) result = { kind: 'moved', machine, failed }
      } else if (!now.units.has(name)) result = { kind: 'no-such-unit' }
      else if (place === from && now.machines.has(from) && elapsedMs() - (idleSinceMs ?? Infinity) >= droppedAfterMs) {
        result = { kind: 'dropped' }
      }
      if (result.kind === 'timeout') yield { kind: 'moving', waitsFor }
      return result.kind !== 'timeout'
    },
    isRetryable: (error) => isClusterError(error),
    firstPauseMs: 100,
    pauseMsMax: 1000,
    timeoutMs,
  })
  return result
}
