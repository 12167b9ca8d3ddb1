/** The readiness, ports and uptime of a unit, as lists and `status` print them. */
import { type FleetUnitState, isUnitReady } from '@cluster/fleet-api/browser'

/** Whether the unit has `Port=` or `HealthCheck=`. */
export const hasPortsOrCheck = ({ report }: FleetUnitState): boolean =>
  report?.ports !== undefined || report?.health !== undefined

/** Whether fleet has only loaded the unit, and it neither runs nor has failed: a job, or the service of a timer. */
export const isOnlyLoaded = ({ activeState, report = {} }: FleetUnitState): boolean =>
  (activeState === 'inactive' || activeState === 'activating') &&
  [report.start, report.reason, report.restartLoop, report.fetch, report.hasEnded].every((each) => each === undefined)

/** `yes`, `no`, or `-` for a unit that is only loaded. */
export const renderReady = (state: FleetUnitState): string =>
  isUnitReady(state) ? 'yes' : isOnlyLoaded(state) ? '-' : 'no'

/** One word: `http:20417,admin:9000`, or `-`. */
export const renderPorts = ({ report }: FleetUnitState): string =>
  Object.entries(report?.ports ?? {})
    .map(([name, port]) => `${name.replaceAll(/\s/g, '_')}:${port}`)
    .join(',') || '-'

/** How long the current run has been active, in its two largest units: `45s`, `12m5s`, `3d4h`; or `-`. */
export function renderUptime({ report }: Pick<FleetUnitState, 'report'>, nowMs: number): string {
  if (report?.startedAtMs === undefined) return '-'
  // The clock of the unit's machine may be ahead of this one.
  const seconds = Math.max(0, Math.floor((nowMs - report.startedAtMs) / 1000))
  const [days, hours, minutes] = [86_400, 3600, 60].map((length) => Math.floor(seconds / length))
  if (days && hours) return `${days}d${hours % 24}h`
  if (hours && minutes) return `${hours}h${minutes % 60}m`
  return minutes ? `${minutes}m${seconds % 60}s` : `${seconds}s`
}
