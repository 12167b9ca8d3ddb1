/**
 * `systemctl stop docker` stops the units that require docker, and `systemctl start docker` does not start them again. The
 * agent does. A unit that was stopped by itself stays stopped, so the cause is found when the stop is first seen, and is
 * kept in the checkpoint.
 */
import { isClusterError } from '@cluster/prelude'
import { describeUnit } from '@cluster/unit-file/internal'
import { hasEnded, type StoppedRequirement, type UnitManager, type UnitRuntimeState } from '@cluster/unit-manager'
import type { ClusterView } from '../registry/cluster-view.ts'
import type { Checkpoint, Checkpointer } from './checkpoint.ts'
import type { ManagedUnits } from './managed-units.ts'
import { stopPropagatingUnits } from './unit-dependencies.ts'

/** systemd sends no signal for a unit of the host, so the agent asks this often while a unit waits for one. */
export const requirementPollMs = 2000

export type ResumeOptions = {
  readonly units: Pick<UnitManager, 'findStoppedRequirements'>
  readonly managed: ManagedUnits
  readonly checkpointer: Checkpointer
  readonly onActed: () => void
}

/**
 * Marks as interrupted each launched unit that was stopped with its requirements, once these are active again.
 *
 * @returns whether a unit still waits for one
 */
export async function resumeStoppedUnits(
  { units, managed, checkpointer, onActed }: ResumeOptions,
  runtimes: ReadonlyMap<string, UnitRuntimeState>,
  view: ClusterView,
): Promise<boolean> {
  const stoppedWith = async (unit: string): Promise<readonly StoppedRequirement[]> => {
    const requirements = stopPropagatingUnits(unit, view.units.get(unit)?.options ?? [])
    if (requirements.length === 0) return []
    // systemd refuses to look up an invalid name, and that must not fail the round for all units.
    return await units
      .findStoppedRequirements(unit, requirements)
      .catch((error: unknown) => (isClusterError(error, 'systemd/refused') ? [] : Promise.reject(error)))
  }
  /** A requirement that is only loaded comes back with the unit that pulls it in, so its own requirements decide. */
  const areBack = async (stopped: readonly StoppedRequirement[], path: readonly string[]): Promise<boolean> => {
    for (const { unit, isActive } of stopped) {
      if (isActive || path.includes(unit)) continue
      const next = view.units.get(unit)?.targetState === 'loaded' ? await stoppedWith(unit) : []
      if (next.length === 0 || !(await areBack(next, [...path, unit]))) return false
    }
    return true
  }

  const before = checkpointer.record().stops
  const stops: Checkpoint['stops'] = {}
  let isWaiting = false
  for (const [unit, runtime] of runtimes) {
    const { invocationId: invocation, activeState, job, wasStopped } = runtime
    const stored = view.units.get(unit)
    if (invocation === undefined || !hasEnded(activeState) || stored?.targetState !== 'launched') continue
    // A stop that comes between two runs of `Restart=` does not show in `wasStopped`.
    const { restarts } = describeUnit(stored)
    if (!(wasStopped || restarts) || stopPropagatingUnits(unit, stored.options).length === 0) continue
    const known = before[unit]?.invocation === invocation ? before[unit] : undefined
    const isOwnStop = job?.kind === 'stop' || (known !== undefined && known.requirement === undefined)
    const stopped = isOwnStop ? [] : await stoppedWith(unit)
    const requirement = isOwnStop ? undefined : (known?.requirement ?? stopped[0]?.unit)
    stops[unit] = { invocation, requirement }
    if (requirement === undefined) continue
    if (!(await areBack(stopped, [unit]))) isWaiting = true
    // Only once: if the start fails before there is a new invocation, that failure stands.
    else if (managed.get(unit).resumedInvocation !== invocation) managed.dispatch(unit, { type: 'resumed', invocation })
  }
  if (JSON.stringify(stops) !== JSON.stringify(before)) {
    checkpointer.update({ stops })
    onActed()
  }
  return isWaiting
}
