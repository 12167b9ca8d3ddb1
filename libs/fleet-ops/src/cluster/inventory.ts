/**
 * All machines of a cluster, with the role and address that their certificates prove. A machine reports its own name,
 * address and role, so an agent can report those of another machine.
 */
import type { FleetCertificate } from '@cluster/fleet-api'
import { addressLabel } from '@cluster/fleet-api'
import { canonicalIpAddress } from '@cluster/prelude'
import type { OpsContext } from '../context.ts'
import { hostNames, type MachineDetails, type MachinesById } from './machine-label.ts'
import { readKnownMachines } from './read-snapshot.ts'

/** A machine, with the role and the address that its certificate proves. */
export type InventoryMachine = MachineDetails & {
  /** The address from an operator or a member, or else from the certificate or the report. `''` if there is none. */
  readonly address: string
  /** What the machine reports against its certificate, each as a predicate: `reports the address …`. */
  readonly mismatches: readonly string[]
}

/** Lists all machines by ID, also those that are down, or have a certificate but never registered. @throws FleetApiError */
export async function readInventory(context: OpsContext): Promise<readonly InventoryMachine[]> {
  const [known, certificates] = await Promise.all([
    readKnownMachines(context),
    context.fleet.certificates(context.signal),
  ])
  const certified = new Map(certificates.map((certificate) => [certificate.machineId, certificate]))
  const namesakesOf = indexMembersByName(known, certificates)
  return [...new Set([...known.keys(), ...certified.keys()])].sort().map((id) => {
    const machine: MachineDetails = known.get(id) ?? { id, primaryIp: '', metadata: {}, state: 'lost', units: 0 }
    const { role = machine.role, address: proven = machine.primaryIp, hostName } = certified.get(id) ?? {}
    const isLabelled = canonicalIpAddress(machine.metadata[addressLabel] ?? '') === machine.primaryIp
    const address = isLabelled || role === 'member' ? machine.primaryIp || proven : proven
    const reported = machine.reportedIp ?? machine.primaryIp
    const isAgent = certified.get(id)?.role === 'agent'
    const mismatches = [
      ...(reported !== '' && reported !== address
        ? [`reports the address ${reported}, but its ${isLabelled ? 'label' : 'certificate'} has ${address || 'none'}`]
        : []),
      ...(isAgent && namesakesOf(machine).length > 0
        ? [`is an agent, but reports the name of a member: ${machine.hostName}`]
        : []),
    ]
    return { ...machine, hostName: machine.hostName ?? hostName, role, address, mismatches }
  })
}

/** Returns a function that finds the certificates of the members which have a machine's host name. */
export function indexMembersByName(known: MachinesById, certificates: readonly FleetCertificate[]) {
  const members = certificates
    .filter(({ role }) => role === 'member')
    .map((member) => ({ member, names: [...hostNames(member), ...hostNames(known.get(member.machineId) ?? {})] }))
  return (machine: MachineDetails): readonly FleetCertificate[] =>
    members.flatMap(({ member, names }) => (hostNames(machine).some((name) => names.includes(name)) ? member : []))
}
