/** Drains machines: predicts the moves, sets the cordons, and waits until every unit that fits elsewhere is ready there. */

import { isClusterError } from '@cluster/prelude'
import { groupOf } from '@cluster/rollout/internal'
import { createPlanner } from '@cluster/scheduler'
import type { OpsContext } from '../context.ts'
import { createArrivalCheck, type DrainArrivals } from '../effects/arrivals.ts'
import { type DrainProgress, drainChanges, drainProgress, unitsAssignedTo } from '../effects/drain.ts'
import { type PlacementImpact, predictPlacementImpact } from '../predict/predict.ts'
import { poll } from '../wait/poll.ts'
import type { ClusterSnapshot } from './cluster-snapshot.ts'
import { type FleetSnapshot, readSnapshot } from './read-snapshot.ts'
import { readSteps, stepWaitsOf, unitsInMoveSteps } from './step-progress.ts'

/** `waitsFor`: why the budgets keep units from leaving, one line for each group. */
type DrainState = DrainProgress & DrainArrivals & { readonly waitsFor: readonly string[] }

/** The progress that `drain` yields. */
export type DrainEvent =
  /** The machine is marked for draining. It stays so until it is uncordoned, whatever happens to this operation. */
  { readonly kind: 'cordoned'; readonly machineId: string } | ({ readonly kind: 'draining' } & DrainState)

/** The state of a drain when the wait has ended. Check `isOver`: a timeout is not an error. */
export type DrainResult = DrainState & {
  /** The wait has ended early: units have failed where they went, and the rest of their groups waits for them. */
  readonly isBlocked: boolean
  /** Whether the drain has finished; false if the wait timed out, or the drain is blocked. */
  readonly isOver: boolean
  /** Units that were on the drained machines and are on other machines now. */
  readonly moved: PlacementImpact['moves']
}

/** The options of `drain`. */
export type DrainOptions = {
  /** The cluster before the drain. */
  readonly snapshot: FleetSnapshot
  /** How long to wait for the units to leave and to start. Absent: no limit. */
  readonly timeoutMs?: number | undefined
  /** Members that are unavailable already do not count against a budget. Units still leave one at a time. */
  readonly isForced?: boolean | undefined
}

/** Predicts what the engine would do if these machines were drained. */
export const previewDrain = (snapshot: ClusterSnapshot, machineIds: readonly string[]): PlacementImpact =>
  predictPlacementImpact(
    createPlanner(snapshot.state),
    { changes: drainChanges(snapshot, machineIds), drained: machineIds },
    snapshot,
  )

/** Drains the machines, and waits until each unit has stopped there, and is ready or has failed elsewhere. @throws FleetApiError */
export async function* drain(
  context: OpsContext,
  machineIds: readonly string[],
  { snapshot: before, timeoutMs, isForced }: DrainOptions,
): AsyncGenerator<DrainEvent, DrainResult> {
  const { fleet, signal } = context
  for (const machineId of machineIds) {
    await fleet.cordon({ machineId, drain: true, ...(isForced && { isForced }) }, signal)
    yield { kind: 'cordoned', machineId }
  }
  const machines = new Set(machineIds)
  const unitsBefore = unitsAssignedTo(before, machines)
  // A drain that is repeated must not succeed while the units that its first run has moved do not run.
  const movedBefore = [...before.units.values()].flatMap(({ name, cameFrom = '' }) =>
    machines.has(cameFrom) && before.machines.get(cameFrom)?.cordon === 'draining' ? [name] : [],
  )
  const checkArrivals = createArrivalCheck(before, machines)
  const read = async (elapsedMs: number): Promise<DrainResult> => {
    const steps = await readSteps(context)
    const now = await readSnapshot(fleet, signal)
    const progress = drainProgress(now, machines, unitsBefore)
    const moved = unitsBefore.flatMap((unit) => {
      const [from, to] = [before, now].map(({ units }) => units.get(unit)?.machineId)
      return to === undefined || machines.has(to) ? [] : [{ unit, from, to }]
    })
    const isElsewhere = (unit: string): boolean => {
      const place = now.units.get(unit)?.machineId
      return place !== undefined && !machines.has(place)
    }
    const arrived = [...new Set([...unitsBefore, ...movedBefore])].filter(isElsewhere)
    const { failed, ...arrivals } = checkArrivals(now, arrived, elapsedMs)
    const hasFailed = (unit: string): boolean => failed.some(({ name }) => name === unit)
    const passing = unitsInMoveSteps(steps).filter((unit) => arrived.includes(unit) && !hasFailed(unit))
    const starting = [...new Set([...arrivals.starting, ...passing])]
    const isIdle = progress.stopping.length + starting.length === 0
    const isOver = isIdle && progress.leaving.length === 0
    // A unit's companions are in other groups, so one group that waits for a failed member is enough.
    const waitsForFailed = progress.leaving.some(
      (unit) => failed.some(({ name }) => groupOf(name) === groupOf(unit)) && stepWaitsOf(steps, [unit]).length > 0,
    )
    const isMoving = unitsInMoveSteps(steps).some((unit) => progress.leaving.includes(unit))
    const waitsFor = stepWaitsOf(steps, progress.leaving)
    return { ...progress, starting, failed, waitsFor, moved, isOver, isBlocked: isIdle && waitsForFailed && !isMoving }
  }
  let latest: DrainResult | undefined
  yield* poll<DrainEvent>(context, {
    async *attempt(elapsedMs) {
      latest = await read(elapsedMs())
      const { isOver, isBlocked, moved: _, ...progress } = latest
      if (!isOver) yield { kind: 'draining', ...progress }
      return isOver || isBlocked
    },
    isRetryable: (error) => isClusterError(error),
    firstPauseMs: 100,
    pauseMsMax: 1000,
    timeoutMs,
  })
  return latest ?? (await read(0))
}
