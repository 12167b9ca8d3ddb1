import type { MachineDetails } from '../cluster/machine-label.ts'

/** How the reboot of a machine has ended, once it has left the queue. Only a new boot ID proves a reboot. */
export const judgeReboot = (bootIdBefore: string | undefined, machine: MachineDetails | undefined) =>
  machine?.bootId === undefined || machine.bootId === bootIdBefore ? 'cancelled' : 'rebooted'
