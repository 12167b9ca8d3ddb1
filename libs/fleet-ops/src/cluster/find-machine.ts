/**
 * Machines as a person names them: by ID, by how it begins (`1a000000...` too), by address, or by host name, with or
 * without its domain.
 */
import type { FleetMachine } from '@cluster/fleet-api/browser'
import { err, nearestWords, ok, type Result } from '@cluster/prelude'
import { type MachinesById, machineLabel } from './machine-label.ts'

/** The machine that is meant, or one line that says why none is. */
export function findMachine(text: string, machines: MachinesById): Result<FleetMachine, string> {
  const exact = machines.get(text)
  if (exact !== undefined) return ok(exact)
  const all = [...machines.values()]
  // As lists show it: `1a000000...` or `1a000000.../10.77.0.11`.
  const beginning = text.replace(/\.\.\.(\/.*)?$/, '')
  // A name that somebody chose counts before an ID that happens to begin so: `beef`.
  const called = all.filter((machine) => machine.primaryIp === text || hostNames(machine).includes(text.toLowerCase()))
  const meant = called.length > 0 ? called : all.filter(({ id }) => beginning !== '' && id.startsWith(beginning))
  const [first, ...others] = meant
  if (first !== undefined && others.length === 0) return ok(first)
  if (first !== undefined) {
    return err(`${text} may be any of ${meant.length} machines: ${named(meant, machines)}; write more of the ID`)
  }
  if (all.length === 0) return err(`there is no machine ${text}, and no other is up`)
  const near = nearestWords(
    text,
    all.flatMap((machine) => [machine.id, ...hostNames(machine)]),
  )
  const words = near.slice(0, namedMax).map((word) => (machines.has(word) ? machineLabel(word, machines) : word))
  return err(
    `there is no machine ${text}; ${near.length > 0 ? `did you mean ${words.join(', ')}?` : `up are ${named(all, machines)}`}`,
  )
}

/** All of them, each once, or the first line that says why one is none. */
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

/** `m1.example.org` and `m1`. */
export function hostNames({ hostName }: FleetMachine): readonly string[] {
  if (hostName === undefined) return []
  const whole = hostName.toLowerCase()
  const short = whole.replace(/\..*$/s, '')
  return short === whole ? [whole] : [whole, short]
}

const namedMax = 5

function named(some: readonly FleetMachine[], machines: MachinesById): string {
  const shown = some.slice(0, namedMax).map(({ id }) => machineLabel(id, machines))
  return `${shown.join(', ')}${some.length > namedMax ? ` and ${some.length - namedMax} more` : ''}`
}
