/** What `Port=` and `HealthCheck=` mean for a unit manager. Pure. */
import type { FleetSettings } from '@cluster/unit-file'
import type { UnitPorts, UnitRuntimeState } from './unit-manager.ts'

/** The range of `Port=auto`. It lies below the kernel's ephemeral ports, so no outgoing connection takes one. */
export const automaticPortRange = { first: 20_000, last: 29_999 } as const

/** Whether `Port=auto` may choose this number. */
export const isInAutomaticPortRange = (port: number): boolean =>
  port >= automaticPortRange.first && port <= automaticPortRange.last

/** The part of a unit's runtime state that follows from its settings and from the ports that it was given. */
export const portsAndHealthCheck = (
  { healthCheck, readyTimeoutMs }: FleetSettings,
  ports: UnitPorts,
): Pick<UnitRuntimeState, 'ports' | 'healthCheck'> => ({
  ...(Object.keys(ports).length > 0 && { ports }),
  ...(healthCheck !== undefined && { healthCheck: { ...healthCheck, readyTimeoutMs } }),
})
