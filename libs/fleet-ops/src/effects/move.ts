/** Decides whether a requested move is done. */

import { type RouteResponseBody, type Routes, unitStatusOf } from '@cluster/fleet-api'
import { stepWaitsOf, unitsInMoveSteps } from '../cluster/step-progress.ts'
import type { ClusterMirror } from '../mirror/cluster-mirror.ts'
import { isActiveOrChanging } from '../wait/unit-status.ts'
import { createArrivalCheck, type DrainArrivals } from './arrivals.ts'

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
  /** The unit has stayed on `machine`, which had refused to start it without its data. It runs if `failed` is empty. */
  | ({ readonly kind: 'started-empty'; readonly machine: string } & Pick<DrainArrivals, 'failed'>)
  /** The move has succeeded if `failed` is empty. */
  | ({ readonly kind: 'moved'; readonly machine: string } & Pick<DrainArrivals, 'failed'>)

/** A unit that is still on its machine so long after its request and its step have gone will not move. */
const droppedAfterMs = 5000

type MoveReply = RouteResponseBody<Routes['requestStep']>

/** Whether the leader has a request to move the unit, or a step that does. */
export const isMoveUnderWay = ({ steps }: ClusterMirror, name: string): boolean =>
  steps.requests.some(({ kind, unit }) => kind === 'move' && unit === name) || unitsInMoveSteps(steps).includes(name)

/** Returns the function that judges a move in each mirror. Its result is `timeout` while the move goes on. */
export function createMoveCheck(
  before: ClusterMirror,
  name: string,
  { from = '', to, companions, startsEmpty }: MoveReply,
) {
  if (startsEmpty) return createEmptyStartCheck(before, name, from)
  const checkArrivals = createArrivalCheck(before, new Set([from]))
  const units = [name, ...companions]
  const isInactive = (cluster: ClusterMirror): boolean =>
    (cluster.units.get(name)?.targetState ?? 'inactive') === 'inactive'
  let idleSinceMs: number | undefined
  return (now: ClusterMirror, elapsedMs: number): MoveResult => {
    if (to === from) {
      // An earlier move there may have yet to stop the unit on its last machine.
      return awaitStops(now, [name], from) ?? { kind: 'already-there', machine: from }
    }
    if (isInactive(before)) return { kind: 'new-home', machine: to }
    if (!now.units.has(name)) return { kind: 'no-such-unit' }
    const machine = now.units.get(name)?.machineId
    const isUnderWay = now === before || isMoveUnderWay(now, name)
    if (machine === undefined || machine === from || now === before) {
      const isIdle = !isUnderWay && (isInactive(now) || (machine === from && now.machines.has(from)))
      idleSinceMs = isIdle ? (idleSinceMs ?? elapsedMs) : undefined
      if (elapsedMs - (idleSinceMs ?? elapsedMs) >= droppedAfterMs) return { kind: 'dropped' }
      return { kind: 'timeout', machine: undefined, waitsFor: stepWaitsOf(now.steps, units) }
    }
    // A companion that had no machine before, and has none now, is not waited for.
    const awaited = units.filter((unit) => [before, now].some((each) => each.units.get(unit)?.machineId !== undefined))
    const { starting, failed } = checkArrivals(now, awaited, elapsedMs)
    const moved = { kind: 'moved', machine, failed } as const
    if (failed.length > 0) return moved
    const hasArrived = starting.length === 0 && !isUnderWay
    return awaitStops(now, units, machine) ?? (hasArrived ? moved : { kind: 'timeout', machine, waitsFor: [] })
  }
}

/**
 * The result while another machine that is up has not reported the stop of one of these units. The new machine does not
 * wait for a machine whose systemd hangs, so a unit that is ready there proves no stop.
 */
function awaitStops(now: ClusterMirror, units: readonly string[], machine: string): MoveResult | undefined {
  const running = now.states.filter(
    (state) =>
      units.includes(state.name) &&
      state.machineId !== machine &&
      now.machines.has(state.machineId) &&
      isActiveOrChanging(state),
  )
  const waitsFor = running.flatMap(({ name, machineId }) =>
    now.knownMachines.get(machineId)?.fault?.cause === 'systemd'
      ? `${name} may still run on ${machineId}, whose systemd does not answer`
      : [],
  )
  return running.length === 0 ? undefined : { kind: 'timeout', machine, waitsFor }
}

/** The API has requested a restart of the refused units, and its step lasts until they are ready. */
function createEmptyStartCheck(before: ClusterMirror, name: string, machine: string) {
  let idleSinceMs: number | undefined
  return (now: ClusterMirror, elapsedMs: number): MoveResult => {
    const isRequested = now.steps.requests.some(({ unit, failure }) => unit === name && failure === undefined)
    const isUnderWay =
      now === before || isRequested || now.steps.groups.some(({ steps }) => steps.some(({ unit }) => unit === name))
    const failed = now.states.filter(
      (state) => state.name === name && state.machineId === machine && unitStatusOf({ state }).kind === 'failed',
    )
    idleSinceMs = isUnderWay ? undefined : (idleSinceMs ?? elapsedMs)
    // The agent takes a moment to withdraw the refusal of a unit that is not restarted, such as the job of a timer.
    const isOver = idleSinceMs !== undefined && (failed.length === 0 || elapsedMs - idleSinceMs >= droppedAfterMs)
    if (isOver) return { kind: 'started-empty', machine, failed }
    return { kind: 'timeout', machine: undefined, waitsFor: stepWaitsOf(now.steps, [name]) }
  }
}
