/** Queues reboots, or asks fleetd whether it would. */
import type { OpsContext } from '@cluster/fleet-ops'

/** A role for one machine may use only the route for one machine. @throws FleetApiError */
export function requestReboots(
  { fleet, signal }: OpsContext,
  machineIds: readonly string[],
  options: { readonly isDryRun?: boolean } = {},
): Promise<{ readonly warnings: readonly string[] }> {
  const [first = '', second] = machineIds
  return second === undefined
    ? fleet.requestReboot(first, options, signal)
    : fleet.requestReboots({ machineIds, ...options }, signal)
}
