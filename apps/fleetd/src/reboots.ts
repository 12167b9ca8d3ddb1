/** Connects coordinated reboots to this machine: whether fleetd may reboot it, and the FleetLock listener. */
import type { FleetConfig, MachineRebooter } from '@cluster/fleet'
import { type Handler, parseListenAddress, renderListenAddress, serve } from '@cluster/http'
import { parseRebootWindow } from '@cluster/rollout'
import { isRebootRequired, readBootId, startRebootTarget } from '@cluster/systemd'
import type { FleetdConfig } from './config.ts'
import { allowedHostHeaders, type LifecycleAndLoggers } from './listeners.ts'

/** The boot ID that fleetd.service has copied from outside its sandbox, or else the kernel's. */
export function chooseBootId({ RUNTIME_DIRECTORY }: Readonly<Record<string, string | undefined>>): Promise<string> {
  return RUNTIME_DIRECTORY ? readBootId(`${RUNTIME_DIRECTORY}/boot-id`).catch(() => readBootId()) : readBootId()
}

/** Only a fleetd that runs its units with systemd, as root, ever reboots its host. */
export function chooseRebooter(
  { reboot, unitManager }: Pick<FleetdConfig, 'reboot' | 'unitManager'>,
  userId: number | undefined,
): MachineRebooter {
  if (unitManager === 'process') return { refusal: 'it runs units without systemd (unit_manager = process)' }
  if (userId !== 0) return { refusal: 'it does not run as root' }
  if (reboot === 'off') return { refusal: 'its fleet.conf has reboot = off' }
  return { reboot: startRebootTarget, isRequired: isRebootRequired }
}

/** The settings of `createFleet` for reboots. */
export function rebootSettings({ reboot, rebootSlots, rebootWindow }: FleetdConfig): FleetConfig {
  const window = parseRebootWindow(rebootWindow)
  return {
    rebootSlots,
    rebootsWhenRequired: reboot === 'when-required',
    rebootWindow: window.ok ? window.value : 'always',
  }
}

/** Serves FleetLock until shutdown, if `fleetlock_listen` is set. */
export async function serveFleetLock(handler: Handler, config: FleetdConfig, { onClose, log }: LifecycleAndLoggers) {
  const address = parseListenAddress(config.fleetlockListen)
  if (config.fleetlockListen === '' || !address.ok) return
  const listener = await serve(handler, { listen: address.value, access: allowedHostHeaders(config), log })
  onClose('FleetLock listener', () => listener.close(0))
  log.info('FleetLock listens', { address: renderListenAddress(listener.address) })
}
