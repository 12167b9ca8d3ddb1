/** Readiness is the one signal that updates, drains, restarts, `StartAfter=` and `status` read. */
import type { FleetUnitState } from './schema.ts'

/** Whether a unit is active and passes its health check, if it has one, or has run to its end with success. */
export function isUnitReady({ activeState, report }: Pick<FleetUnitState, 'activeState' | 'report'>): boolean {
  if (activeState !== 'active' && activeState !== 'reloading') {
    return activeState === 'inactive' && report?.hasEnded === true && report.reason === undefined
  }
  return report?.health === undefined || report.health.status === 'passing'
}
