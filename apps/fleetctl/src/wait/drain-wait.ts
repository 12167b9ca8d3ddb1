/** Waiting until a drained machine is left by everything that fits elsewhere. */

import { isInterruption, startProgress } from '@cluster/cli'
import { counted, type DrainProgress, drainProgress } from '@cluster/fleet-ops'
import { isClusterError } from '@cluster/prelude'
import type { FleetContext } from '../context.ts'
import { type FleetPicture, readPicture } from '../machines/read-picture.ts'

/** How far a drain is. */
export type DrainState = DrainProgress & { readonly picture: FleetPicture }

const pauseMs = { first: 100, most: 1000 } as const
/** A daemon that fails for longer than this while it is waited for is an error; shorter, it may be restarting. */
const failingMsMax = 30_000

export type Drained = {
  readonly machines: ReadonlySet<string>
  /** The units that were on them before. */
  readonly before: ReadonlySet<string>
}

/**
 * Looks until nothing leaves or stops any more, or the time is over. Absent `timeoutMs`: for ever.
 *
 * @throws what the client throws, once it has failed for 30 s; the interruption of the person
 */
export async function waitForDrain(
  context: FleetContext,
  drained: Drained,
  timeoutMs: number | undefined,
): Promise<DrainState & { readonly isOver: boolean }> {
  const { clock, signal, io } = context
  const startedMs = clock.monotonicMs()
  const progress = startProgress(io, clock)
  let failingSinceMs: number | undefined
  let last: DrainState | undefined
  try {
    for (let pause: number = pauseMs.first; ; pause = Math.min(pauseMs.most, pause * 1.5)) {
      try {
        last = await readDrain(context, drained)
        failingSinceMs = undefined
      } catch (error) {
        if (isInterruption(error) || !isClusterError(error)) throw error
        failingSinceMs ??= clock.monotonicMs()
        if (clock.monotonicMs() - failingSinceMs > failingMsMax) throw error
      }
      if (last !== undefined && failingSinceMs === undefined) {
        if (last.leaving.length === 0 && last.stopping.length === 0) return { ...last, isOver: true }
        progress.show(`${counted(last.leaving.length, 'unit')} to leave, ${last.stopping.length} to stop`)
      }
      const leftMs = (timeoutMs ?? Number.POSITIVE_INFINITY) - (clock.monotonicMs() - startedMs)
      if (last !== undefined && leftMs <= 0) return { ...last, isOver: false }
      await clock.sleep(Math.max(0, Math.min(pause, leftMs)), signal)
      signal.throwIfAborted()
    }
  } finally {
    progress.clear()
  }
}

async function readDrain({ fleet, signal }: FleetContext, { machines, before }: Drained): Promise<DrainState> {
  const picture = await readPicture(fleet, signal)
  return { picture, ...drainProgress(picture, machines, before) }
}
