/** Drains machines: predicts the moves, sets the cordons, and waits until every unit that fits elsewhere runs there. */

import { isClusterError } from '@cluster/prelude'
import { createPlanner, machineDrainChanges } from '@cluster/scheduler'
import type { OpsContext } from '../context.ts'
import { type PlacementImpact, predictPlacementImpact } from '../explain/consequences.ts'
import { poll } from '../wait/poll.ts'
import type { ClusterSnapshot } from './cluster-snapshot.ts'
import { createArrivalCheck, type DrainArrivals } from './drain-arrivals.ts'
import { type DrainProgress, drainProgress, unitsAssignedTo } from './drain-progress.ts'
import { type FleetSnapshot, readSnapshot } from './read-snapshot.ts'

export type DrainEvent =
  /** The machine is marked for draining. It stays so until it is uncordoned, whatever happens to this operation. */
  | { readonly kind: 'cordoned'; readonly machineId: string }
  | ({ readonly kind: 'draining' } & DrainProgress & DrainArrivals)

export type DrainResult = DrainProgress &
  DrainArrivals & {
    /** Whether the drain has finished; false if the wait timed out. */
    readonly isOver: boolean
    /** Units that were on the drained machines and are on other machines now. */
    readonly moved: PlacementImpact['moves']
  }

export type DrainOptions = {
  /** The cluster before the drain. */
  readonly snapshot: FleetSnapshot
  /** How long to wait for the units to leave and to start. Absent: no limit. */
  readonly timeoutMs?: number | undefined
}

/** Predicts what the engine would do if these machines were drained. */
export const previewDrain = (snapshot: ClusterSnapshot, machineIds: readonly string[]): PlacementImpact =>
  predictPlacementImpact(
    createPlanner(snapshot.state),
    { changes: machineDrainChanges(machineIds), drained: machineIds },
    snapshot,
  )

/** Drains the machines, and waits until each unit has stopped there, and has started or failed elsewhere. @throws FleetApiError */
export async function* drain(
  context: OpsContext,
  machineIds: readonly string[],
  { snapshot: before, timeoutMs }: DrainOptions,
): AsyncGenerator<DrainEvent, DrainResult> {
  const { fleet, signal } = context
  for (const machineId of machineIds) {
    await fleet.cordon({ machineId, drain: true }, signal)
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
    const arrivals = checkArrivals(now, [...new Set([...unitsBefore, ...movedBefore])].filter(isElsewhere), elapsedMs)
    const isOver = progress.leaving.length + progress.stopping.length + arrivals.starting.length === 0
    return { ...progress, ...arrivals, moved, isOver }
  }
  let latest: DrainResult | undefined
  yield* poll<DrainEvent>(context, {
    async *attempt(elapsedMs) {
      latest = await read(elapsedMs())
      const { isOver, moved: _, ...progress } = latest
      if (!isOver) yield { kind: 'draining', ...progress }
      return isOver
    },
    isRetryable: (error) => isClusterError(error),
    firstPauseMs: 100,
    pauseMsMax: 1000,
    timeoutMs,
  })
  return latest ?? (await read(0))
}
