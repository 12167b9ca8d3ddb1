/** Resolves the machine that a command is to act on. */
import { findMachine, findUpMachine, type MachineDetails, type MachinesById } from '@cluster/fleet-ops/internal'
import { refusalWith } from '../print/messages.ts'

/** The one machine that `typed` names. @throws FleetctlError with the kind of refusal that fleetd has for the same case */
export function requireMachine(typed: string, machines: MachinesById, find = findUpMachine): MachineDetails {
  const found = find(typed, machines)
  if (found.ok) return found.value
  const known = findMachine(typed, machines)
  const fact = known.ok
    ? ({ kind: 'machine-down', machine: known.value.id } as const)
    : ({ kind: 'no-such-machine', machine: typed } as const)
  const hint = 'name a machine of "fleetctl list-machines"'
  throw refusalWith([{ ...fact, text: found.error, hint }], `Nothing done: ${found.error}`)
}
