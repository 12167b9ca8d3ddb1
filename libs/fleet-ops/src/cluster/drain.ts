/** Drains machines: predicts the moves, sets the cordons, and waits until every unit that fits elsewhere has left. */
import { isClusterError } from '@cluster/prelude'
import { createPlanner, machineDrainChanges } from '@cluster/scheduler'
import type { OpsContext } from '../context.ts'
import { type PlacementImpact, predictPlacementImpact } from '../explain/consequences.ts'
import { poll } from '../wait/poll.ts'
import type { ClusterSnapshot } from './cluster-snapshot.ts'
import { type DrainProgress, drainProgress, unitsAssignedTo } from './drain-progress.ts'
import { readSnapshot } from './read-snapshot.ts'

export type DrainEvent =
  /** The machine is marked for draining. It stays so until it is uncordoned, whatever happens to this operation. */
  { readonly kind: 'cordoned'; readonly machineId: string } | ({ readonly kind: 'draining' } & DrainProgress)

export type DrainResult = DrainProgress & {
  /** Whether the drain has finished; false if the wait timed out. */
  readonly isOver: boolean
  /** Units that were on the drained machines and are on other machines now. */
  readonly moved: PlacementImpact['moves']
}

export type DrainOptions = {
  /** The cluster before the drain. */
  readonly snapshot: ClusterSnapshot
  /** How long to wait for the units to leave. Absent: no limit. */
  readonly timeoutMs?: number | undefined
}

/** Predicts what the engine would do if these machines were drained. */
export const previewDrain = (snapshot: ClusterSnapshot, machineIds: readonly string[]): PlacementImpact =>
  predictPlacementImpact(
    createPlanner(snapshot.state),
    { changes: machineDrainChanges(machineIds), drained: machineIds },
    snapshot,
  )

/** Drains the machines, and waits until no unit is leaving or stopping on them. @throws FleetApiError */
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
  const read = async (): Promise<DrainResult> => {
    const now = await readSnapshot(fleet, signal)
    const progress = drainProgress(now, machines, unitsBefore)
    const moved = unitsBefore.flatMap((unit) => {
      const [from, to] = [before, now].map(({ units }) => units.get(unit)?.machineId)
      return to === undefined || machines.has(to) ? [] : [{ unit, from, to }]
    })
    return { ...progress, moved, isOver: progress.leaving.length + progress.stopping.length === 0 }
  }
  let latest: DrainResult | undefined
  yield* poll<DrainEvent>(context, {
    async *attempt() {
      latest = await read()
      const { isOver, leaving, staying, stopping } = latest
      if (!isOver) yield { kind: 'draining', leaving, staying, stopping }
      return isOver
    },
    isRetryable: (error) => isClusterError(error),
    firstPauseMs: 100,
    pauseMsMax: 1000,
    timeoutMs,
  })
  return latest ?? (await read())
}
