/** Groups systemd's ActiveState values into the few that callers distinguish. */
import type { UnitRuntime } from './unit-manager.ts'

/** `ended` includes units that never ran. `unknown` stands for a state added by a newer systemd. */
export type Activity = 'running' | 'starting' | 'stopping' | 'ended' | 'failed' | 'unknown'

/**
 * Classifies an ActiveState.
 *
 * @see org.freedesktop.systemd1(5), property ActiveState
 */
export function activityOf(activeState: string): Activity {
  switch (activeState) {
    case 'active':
    case 'reloading':
    case 'refreshing':
      return 'running'
    case 'activating':
      return 'starting'
    case 'deactivating':
      return 'stopping'
    case 'inactive':
      return 'ended'
    case 'failed':
      return 'failed'
    // A unit in `maintenance` (systemctl clean) runs none of its processes.
    case 'maintenance':
      return 'ended'
    default:
      return 'unknown'
  }
}

/** Whether the unit is inactive or failed, so that its file can be removed. */
export const hasEnded = (activeState: string): boolean => {
  const activity = activityOf(activeState)
  return activity === 'ended' || activity === 'failed'
}

/** Whether the unit is active or activating. A restarted agent treats such a unit as launched. */
export const isUp = (runtime: Pick<UnitRuntime, 'activeState'>): boolean => {
  const activity = activityOf(runtime.activeState)
  return activity === 'running' || activity === 'starting'
}
