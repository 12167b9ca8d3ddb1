/**
 * Resolves a machine argument: a full ID, an ID prefix (also as `1a000000...`), an IP address, or a host name with or
 * without its domain.
 */

import type { FleetMachine } from '@cluster/fleet-api/browser'
import { err, nearestWords, ok, type Result } from '@cluster/prelude'
import { matchGlob } from '@cluster/unit-file'
import { isGlobPattern } from '../files/unit-argument.ts'
import { joinTruncated } from '../text.ts'
import { type MachinesById, machineLabel, machinesById } from './machine-label.ts'

/** Finds the one machine that `text` names. The error is a one-line message with suggestions. */
export function findMachine(text: string, machines: MachinesById): Result<FleetMachine, string> {
  const exact = machines.get(text)
  if (exact !== undefined) return ok(exact)
  const all = [...machines.values()]
  // Accept the forms that lists print: `1a000000...` and `1a000000.../10.77.0.11`.
  const beginning = text.replace(/\.\.\.(\/.*)?$/, '')
  // A host name such as `beef` takes precedence over an ID with that prefix.
  const called = all.filter((machine) => machine.primaryIp === text || hostNames(machine).includes(text.toLowerCase()))
  const meant = called.length > 0 ? called : all.filter(({ id }) => beginning !== '' && id.startsWith(beginning))
  const [first, ...others] = meant
  if (first !== undefined && others.length === 0) return ok(first)
  if (first !== undefined) {
    return err(`${text} may be any of ${meant.length} machines: ${named(meant, machines)}; write more of the ID`)
  }
  if (all.length === 0) return err(`there is no machine ${text}, and no other is up`)
  const known = all.flatMap((machine) => [machine.id, ...hostNames(machine)])
  const near = nearestWords(text, known)
  const words = near.slice(0, namedMax).map((word) => (machines.has(word) ? machineLabel(word, machines) : word))
  const advice = near.length > 0 ? `did you mean ${words.join(', ')}?` : `up are ${named(all, machines)}`
  return err(`there is no machine ${text}; ${advice}`)
}

/** Resolves several arguments and removes duplicates. Fails on the first that names no single machine. */
export function findMachines(
  texts: readonly string[],
  machines: MachinesById,
): Result<readonly FleetMachine[], string> {
  const found = new Map<string, FleetMachine>()
  for (const text of texts) {
    const machine = findMachine(text, machines)
    if (!machine.ok) return machine
    found.set(machine.value.id, machine.value)
  }
  return ok([...found.values()])
}

/** The machine's host name in lower case, with and without its domain: `m1.example.org` and `m1`. */
export function hostNames({ hostName }: FleetMachine): readonly string[] {
  if (hostName === undefined) return []
  const whole = hostName.toLowerCase()
  const short = whole.replace(/\..*$/s, '')
  return short === whole ? [whole] : [whole, short]
}

const namedMax = 5

const named = (some: readonly FleetMachine[], machines: MachinesById): string =>
  joinTruncated(
    some.map(({ id }) => machineLabel(id, machines)),
    namedMax,
  )

/**
 * Selects machines by name or pattern, and by metadata (`KEY` or `KEY=VALUE`). `complaints` has a line for each name
 * that matches no single machine.
 */
export function filterMachines(
  all: readonly FleetMachine[],
  args: readonly string[],
  pairs: readonly string[],
): { readonly machines: readonly FleetMachine[]; readonly complaints: readonly string[] } {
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
