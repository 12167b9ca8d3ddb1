/**
 * Resolves a machine argument: a full ID, an ID prefix (also as `1a000000...`), an IP address, or a host name with or
 * without its domain.
 */

import type { FleetMachine } from '@cluster/fleet-api'
import { canonicalIpAddress, err, nearestWords, ok, type Result } from '@cluster/prelude'
import { matchGlob } from '@cluster/unit-file/internal'
import { isGlobPattern } from '../files/unit-argument.ts'
import { joinTruncated } from '../text.ts'
import {
  hostNames,
  isMachineUp,
  type MachineDetails,
  type MachinesById,
  machineIdAndAddress,
  machineLabel,
  machinesById,
} from './machine-label.ts'

/** Finds the one machine that `text` names, up or not. The error is a one-line message with suggestions. */
export function findMachine(text: string, machines: MachinesById): Result<MachineDetails, string> {
  const exact = machines.get(text)
  if (exact !== undefined) return ok(exact)
  const all = [...machines.values()]
  // Accept the forms that lists print: `1a000000...` and `1a000000.../10.77.0.11`.
  const beginning = text.replace(/\.\.\.(\/.*)?$/, '')
  const address = canonicalIpAddress(text) ?? text
  const called = all.filter(
    (machine) => machine.primaryIp === address || hostNames(machine).includes(text.toLowerCase()),
  )
  const begun = all.filter(({ id }) => beginning !== '' && id.startsWith(beginning))
  // A host name such as `beef` has no precedence over an ID with that prefix: a machine could then pose as another.
  const meant = [...new Set([...called, ...begun])]
  const [first, ...others] = meant
  if (first !== undefined && others.length === 0) return ok(first)
  if (first !== undefined) {
    const each = meant.map(({ id, state = 'up' }) => `${machineIdAndAddress(id, machines, { full: true })} (${state})`)
    return err(`${text} may be any of ${meant.length} machines: ${joinTruncated(each, namedMax)}; use the ID`)
  }
  const near = nearestWords(
    text,
    all.flatMap((machine) => [machine.id, ...hostNames(machine)]),
  )
  const words = near.slice(0, namedMax).map((word) => (machines.has(word) ? machineIdAndAddress(word, machines) : word))
  if (words.length > 0) return err(`there is no machine ${text}; did you mean ${words.join(', ')}?`)
  const up = all.filter(isMachineUp).map(({ id }) => machineLabel(id, machines))
  if (up.length === 0) return err(`there is no machine ${text}, and no other is up`)
  return err(`there is no machine ${text}; these are up: ${joinTruncated(up.sort(), namedMax)}`)
}

/** Like {@link findMachine}, but a machine that is down is an error that says so. */
export function findUpMachine(text: string, machines: MachinesById): Result<MachineDetails, string> {
  const found = findMachine(text, machines)
  if (!found.ok || isMachineUp(found.value)) return found
  return err(`${text} is ${found.value.state === 'lost' ? 'lost' : 'shut down'}; see "fleetctl list-machines"`)
}

/** Resolves several arguments with `find`, and removes duplicates. Fails on the first that names no single machine. */
export function findMachines(
  texts: readonly string[],
  machines: MachinesById,
  find = findMachine,
): Result<readonly MachineDetails[], string> {
  const found = new Map<string, MachineDetails>()
  for (const text of texts) {
    const machine = find(text, machines)
    if (!machine.ok) return machine
    found.set(machine.value.id, machine.value)
  }
  return ok([...found.values()])
}

const namedMax = 5

/**
 * Selects machines by name or pattern, and by metadata (`KEY` or `KEY=VALUE`). `complaints` has a line for each name
 * that matches no single machine.
 */
export function filterMachines<Machine extends MachineDetails>(
  all: readonly Machine[],
  args: readonly string[],
  pairs: readonly string[],
): { readonly machines: readonly Machine[]; readonly complaints: readonly string[] } {
  const byId = machinesById(all)
  const wanted = new Set<string>()
  const complaints: string[] = []
  for (const arg of args) {
    const found = isGlobPattern(arg) ? undefined : findMachine(arg, byId)
    if (found?.ok === true) wanted.add(found.value.id)
    else if (found !== undefined) complaints.push(`Cannot list ${arg}: ${found.error}`)
  }
  const patterns = args.filter(isGlobPattern)
  const matchesPattern = (machine: FleetMachine): boolean =>
    [machine.id, machine.primaryIp, ...hostNames(machine)].some((name) => patterns.some((one) => matchGlob(one, name)))
  const hasMetadata = ({ metadata }: FleetMachine): boolean =>
    pairs.every((pair) => {
      const [key = '', ...value] = pair.split('=')
      return value.length === 0 ? metadata[key] !== undefined : metadata[key] === value.join('=')
    })
  const selected = all.filter((machine) => args.length === 0 || wanted.has(machine.id) || matchesPattern(machine))
  return { machines: selected.filter(hasMetadata), complaints }
}
