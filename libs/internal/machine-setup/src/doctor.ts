/**
 * The checks of `fleetctl doctor`: `await checkHost(createLocalHostProbe())`. They change nothing.
 * @packageDocumentation
 */
export { checkHost } from './doctor/check-host.ts'
export type { HostCheckResult, HostProbe, HostProblemKind } from './doctor/host-probe.ts'
export { createLocalHostProbe, type LocalProbeOptions } from './system/local-probe.ts'
