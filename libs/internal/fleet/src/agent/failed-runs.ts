/**
 * systemd forgets why a run failed as soon as it begins the next one. A unit that never comes up, such as one whose image
 * is missing, would show its reason only between two runs. So the failed run is remembered until the unit stays up.
 */
import type { UnitRuntimeState } from '@cluster/unit-manager'

/** A unit's state after its last failed run, as systemd shows it during `auto-restart`. Times are monotonic. */
export type FailedRun = { readonly runtime: UnitRuntimeState; readonly activeSinceMs?: number | undefined }

/** A `Type=simple` service is active in each failing run, and the agent may miss the 100 ms between two runs. */
const stableMs = 10_000

const awaitingRestart = (runtime: UnitRuntimeState): FailedRun => ({
  runtime: { ...runtime, activeState: 'activating', subState: 'auto-restart' },
})

/** The failed run after which `Restart=` began the current one, as systemd showed it between the two. */
export const previousRunOf = (runtime: UnitRuntimeState): FailedRun | undefined =>
  runtime.previousRun && awaitingRestart({ ...runtime, ...runtime.previousRun })

/** The last failed run of each restarting unit, after one more observation. Pure. */
export function lastFailedRuns(
  before: ReadonlyMap<string, FailedRun>,
  runtimes: ReadonlyMap<string, UnitRuntimeState>,
  nowMs: number,
): ReadonlyMap<string, FailedRun> {
  const runs = new Map<string, FailedRun>()
  for (const [unit, runtime] of runtimes) {
    const { activeState, result = 'success', job, hash } = runtime
    const isActive = activeState === 'active'
    if (!isActive && !activeState.endsWith('activating')) continue
    if (!isActive && result !== 'success') {
      runs.set(unit, awaitingRestart(runtime))
      continue
    }
    const missed = isActive ? undefined : previousRunOf(runtime)
    const earlier = before.get(unit) ?? missed
    // A new systemd job or a changed unit file is a new attempt, so the earlier failure is dropped.
    if (earlier === undefined || earlier.runtime.hash !== hash || job?.result === 'running') continue
    const { activeSinceMs = nowMs } = earlier
    if (nowMs - activeSinceMs < stableMs)
      runs.set(unit, { ...earlier, activeSinceMs: isActive ? activeSinceMs : undefined })
  }
  return runs
}
