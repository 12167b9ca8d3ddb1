/**
 * systemd forgets why a run failed as soon as it begins the next one. A unit that never comes up, such as one whose image
 * is missing, would show its reason only between two runs. So the failed run is remembered until the unit is up.
 */
import type { UnitRuntimeState } from '@cluster/unit-manager'

/** For each restarting unit, its state after the last failed run, as systemd shows it during `auto-restart`. Pure. */
export function lastFailureStates(
  before: ReadonlyMap<string, UnitRuntimeState>,
  runtimes: ReadonlyMap<string, UnitRuntimeState>,
): ReadonlyMap<string, UnitRuntimeState> {
  const runs = new Map<string, UnitRuntimeState>()
  for (const [unit, runtime] of runtimes) {
    const { activeState, result = 'success', job, hash } = runtime
    if (!activeState.endsWith('activating')) continue
    const earlier = before.get(unit)
    if (result !== 'success') runs.set(unit, { ...runtime, activeState: 'activating', subState: 'auto-restart' })
    // A new systemd job or a changed unit file is a new attempt, so the earlier failure is dropped.
    else if (earlier !== undefined && earlier.hash === hash && job?.result !== 'running') runs.set(unit, earlier)
  }
  return runs
}
