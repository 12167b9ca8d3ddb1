/** Drains machines: sets the cordons, and waits until every unit that fits elsewhere is ready there. */

import type { OpsContext } from '../context.ts'
import { createDrainCheck, type DrainResult, type DrainState } from '../effects/drain.ts'
import { type ClusterMirror, refreshMirror } from '../mirror/cluster-mirror.ts'
import { poll } from '../wait/poll.ts'

/** The progress that `drain` yields. */
export type DrainEvent =
  /** The machine is marked for draining. It stays so until it is uncordoned, whatever happens to this operation. */
  { readonly kind: 'cordoned'; readonly machineId: string } | ({ readonly kind: 'draining' } & DrainState)

/** The options of `drain`. */
export type DrainOptions = {
  /** The cluster before the drain. */
  readonly snapshot: ClusterMirror
  /** How long to wait for the units to leave and to start. Absent: no limit. */
  readonly timeoutMs?: number | undefined
  /** Instances that are unavailable already do not count against a budget. Units still leave one at a time. */
  readonly isForced?: boolean | undefined
}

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
  const check = createDrainCheck(before, machineIds)
  const read = async (elapsedMs: number) => check(await refreshMirror(context, before), elapsedMs)
  let latest: DrainResult | undefined
  yield* poll<DrainEvent>(context, {
    async *attempt(elapsedMs) {
      latest = await read(elapsedMs())
      const { isOver, isBlocked, isCalledOff, isDone: _isDone, moved: _moved, ...progress } = latest
      if (!isOver) yield { kind: 'draining', ...progress }
      return isOver || isBlocked || isCalledOff
    },
    timeoutMs,
  })
  return latest ?? (await read(0))
}
