/** The readiness, ports and uptime of a unit, as lists and `status` print them. */

import { describeUnitStatus, type FleetUnitState, type UnitStatus } from '@cluster/fleet-api'
import type { UnitHealth } from '@cluster/fleet-ops/internal'

/** Whether the unit has `Port=` or `HealthCheck=`. */
export const hasPortsOrCheck = ({ report }: FleetUnitState): boolean =>
  report?.ports !== undefined || report?.health !== undefined

/** `yes`, `no`, or `-` for a unit that is only loaded: a job, or the service of a timer. */
export const renderReady = ({ kind, isReady }: UnitStatus): string => (isReady ? 'yes' : kind === 'loaded' ? '-' : 'no')

/** A status as `status UNIT` and `why` print it for programs. */
export const unitStatusJson = (status: UnitHealth) => ({
  unit: status.name,
  machine: status.machineId ?? null,
  kind: status.kind,
  isReady: status.isReady,
  isServing: status.isServing,
  reason: status.reason ?? null,
  message: describeUnitStatus(status),
  load: status.state?.loadState ?? null,
  active: status.state?.activeState ?? null,
  sub: status.state?.subState ?? null,
})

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
