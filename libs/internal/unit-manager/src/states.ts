/** Groups systemd's ActiveState values into the few that callers distinguish. */
import type { UnitRuntimeState } from './unit-manager.ts'

/** `ended` includes units that never ran. `unknown` stands for a state added by a newer systemd. */
export type ActiveStateCategory = 'running' | 'starting' | 'stopping' | 'ended' | 'failed' | 'unknown'

/**
 * Classifies an ActiveState.
 *
 * @see org.freedesktop.systemd1(5), property ActiveState
 */
export const classifyActiveState = (activeState: string): ActiveStateCategory =>
  activities.get(activeState) ?? 'unknown'

const activities = new Map<string, ActiveStateCategory>([
  ['active', 'running'],
  ['reloading', 'running'],
  ['refreshing', 'running'],
  ['activating', 'starting'],
  ['deactivating', 'stopping'],
  ['inactive', 'ended'],
  // A unit in `maintenance` (systemctl clean) runs none of its processes.
  ['maintenance', 'ended'],
  ['failed', 'failed'],
])

/** Whether the unit is inactive or failed, so that its file can be removed. */
export const hasEnded = (activeState: string): boolean => {
  const activity = classifyActiveState(activeState)
  return activity === 'ended' || activity === 'failed'
}

/** Whether the unit is active or activating. A restarted agent treats such a unit as launched. */
export const isActiveOrActivating = (runtime: Pick<UnitRuntimeState, 'activeState'>): boolean => {
  const activity = classifyActiveState(runtime.activeState)
  return activity === 'running' || activity === 'starting'
}
