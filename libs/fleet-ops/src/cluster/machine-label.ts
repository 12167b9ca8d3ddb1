/** How lists and messages show a machine: by host name, or as the original fleetctl does (docs/rules/fleet.md §10.3). */
import type { FleetKnownMachine, FleetMachine } from '@cluster/fleet-api'

/** A machine from either list of the API. One without a `state` is up. */
export type MachineDetails = FleetMachine & Partial<FleetKnownMachine>

/** Machines by ID. */
export type MachinesById = ReadonlyMap<string, MachineDetails>

/** Indexes a list of machines by ID. */
export const machinesById = (machines: readonly MachineDetails[]): MachinesById =>
  new Map(machines.map((machine) => [machine.id, machine]))

/** Whether the machine is registered, which it is unless it is lost or shut down. */
export const isMachineUp = (machine: MachineDetails | undefined): boolean =>
  machine !== undefined && machine.state !== 'lost' && machine.state !== 'shut-down'

/** The first eight characters of a machine ID, or the whole ID with `full`. */
export const shortMachineId = (id: string, { full = false } = {}): string => (full ? id : `${id.slice(0, 8)}...`)

/** The machine's host name in lower case, with and without its domain: `m1.example.org` and `m1`. */
export function hostNames({ hostName }: Pick<FleetMachine, 'hostName'>): readonly string[] {
  if (hostName === undefined) return []
  const whole = hostName.toLowerCase()
  const short = whole.replace(/\..*$/s, '')
  return short === whole ? [whole] : [whole, short]
}

/**
 * A machine as the original fleetctl prints it, which scripts parse: `SHORT.../IP`, or `ID/IP` with `full`; only the ID
 * if the machine is down or has published no address; `-` for no machine.
 */
export function machineIdAndAddress(id: string | undefined, machines: MachinesById, { full = false } = {}): string {
  if (id === undefined || id === '') return '-'
  const machine = machines.get(id)
  const ip = machine !== undefined && isMachineUp(machine) ? machine.primaryIp : ''
  return ip === '' ? shortMachineId(id, { full }) : `${shortMachineId(id, { full })}/${ip}`
}

/**
 * The shortest host name that names only this machine. Without one, and with `full`, it is {@link machineIdAndAddress}.
 * `findMachine` accepts either form.
 */
export const machineLabel = (id: string | undefined, machines: MachinesById, { full = false } = {}): string =>
  (full ? undefined : uniqueNames(machines).get(id ?? '')) ?? machineIdAndAddress(id, machines, { full })

/** A machine as an argument of a proposed command: its host name, the start of its ID, or else all of that. */
export function machineArgument(id: string, machines: MachinesById): string {
  // `findMachine` also takes a host name such as `db1` for the start of an ID.
  const beginsOtherId = (word: string): boolean =>
    /^[\da-f]+$/.test(word) && [...machines.keys()].some((other) => other !== id && other.startsWith(word))
  return [uniqueNames(machines).get(id), id.slice(0, 8)].find((word) => word && !beginsOtherId(word)) ?? id
}

/** Replaces each full machine ID in a message by the machine's label. */
export const withMachineLabels = (
  text: string,
  machines: MachinesById = new Map(),
  options: { readonly full?: boolean } = {},
): string => text.replaceAll(/\b[\da-f]{32}\b/g, (id) => machineLabel(id, machines, options))

/** A machine chooses its own name. One that a shell would interpret, or that looks like an ID or address, is not used. */
const isUsableName = (name: string): boolean =>
  /^[a-z\d][\w.-]{0,252}$/.test(name) && !/^([\da-f]{8}|[\d.]+$)/.test(name)

/** Cached, because a list asks for the label of every row. */
const namesByList = new WeakMap<MachinesById, ReadonlyMap<string, string | undefined>>()

function uniqueNames(machines: MachinesById): ReadonlyMap<string, string | undefined> {
  const cached = namesByList.get(machines)
  if (cached !== undefined) return cached
  const uses = new Map<string, number>()
  for (const machine of machines.values()) {
    for (const name of new Set([machine.id, machine.primaryIp, ...hostNames(machine)]))
      uses.set(name, (uses.get(name) ?? 0) + 1)
  }
  const isUnique = (name: string): boolean => uses.get(name) === 1 && isUsableName(name)
  const names = new Map(Array.from(machines, ([id, machine]) => [id, hostNames(machine).findLast(isUnique)]))
  namesByList.set(machines, names)
  return names
}
