/** How lists and messages show a machine: `SHORT.../IP`, or `ID/IP` with `full`. Source: docs/rules/fleet.md §10.3. */
import type { FleetMachine } from '@cluster/fleet-api/browser'

/** The machines that are up, by ID. */
export type MachinesById = ReadonlyMap<string, FleetMachine>

/** Indexes a list of machines by ID. */
export const machinesById = (machines: readonly FleetMachine[]): MachinesById =>
  new Map(machines.map((machine) => [machine.id, machine]))

/** The first eight characters of a machine ID, or the whole ID with `full`. */
export const shortMachineId = (id: string, { full = false } = {}): string => (full ? id : `${id.slice(0, 8)}...`)

/** `ID/IP`; only the ID if the machine is down or has published no address; `-` for no machine. */
export function machineLabel(id: string | undefined, machines: MachinesById, { full = false } = {}): string {
  if (id === undefined || id === '') return '-'
  const ip = machines.get(id)?.primaryIp ?? ''
  return ip === '' ? shortMachineId(id, { full }) : `${shortMachineId(id, { full })}/${ip}`
}

/** Replaces each full machine ID in a message by the machine's label. */
export const withMachineLabels = (
  text: string,
  machines: MachinesById = new Map(),
  options: { readonly full?: boolean } = {},
): string => text.replaceAll(/\b[\da-f]{32}\b/g, (id) => machineLabel(id, machines, options))
