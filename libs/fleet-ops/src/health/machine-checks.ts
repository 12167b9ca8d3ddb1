/** The checks of machines and of the engine. Pure. */
import { addressLabel, newMachineIdCommand } from '@cluster/fleet-api/internal'
import { ipAddressScope } from '@cluster/prelude/internal'
import { indexMembersByName } from '../cluster/inventory.ts'
import { joinTruncated } from '../text.ts'
import type { ClusterFacts } from './facts.ts'
import { type ClusterProblem, readFleetdLog } from './problem.ts'
import type { UnitHealth } from './unit-health.ts'

/** Machines that are down, or that have a certificate and never registered. */
export function awayProblems({ machines, knownMachines, certificates }: ClusterFacts): readonly ClusterProblem[] {
  const certified = new Set(certificates.map(({ machineId }) => machineId))
  const stateOf = new Map(knownMachines.map(({ id, state }) => [id, state]))
  return [...new Set([...stateOf.keys(), ...certified])]
    .filter((id) => !machines.has(id))
    .map((id): ClusterProblem => {
      if (certified.size > 0 && !certified.has(id)) {
        const message = `machine ${id} is revoked, and waits for a successor`
        const reasons = ['if none will come, revoke it once more; its units then move']
        return {
          kind: 'away',
          about: id,
          message,
          reasons,
          next: `to print its line again: fleetctl machine replace ${id}`,
        }
      }
      const message = `machine ${id} is ${stateOf.get(id) === 'shut-down' ? 'shut down' : 'away'}`
      const next = `start it; if it is permanently gone: fleetctl machine ${certified.has(id) ? 'revoke' : 'forget'} ${id}`
      return { kind: 'away', about: id, message, next }
    })
}

/** No machine that is up holds the engine's lease. */
export function engineProblems({ engine, machines }: ClusterFacts): readonly ClusterProblem[] {
  if (engine === undefined || machines.has(engine.machineId ?? '')) return []
  const message = 'no machine places units now; another one takes over within seconds'
  return [{ kind: 'engine', message, next: 'fleetctl engine' }]
}

/** The engine keeps units on lost machines. */
export const brakeProblems = ({ brake }: ClusterFacts): readonly ClusterProblem[] =>
  brake?.kind === 'held' ? [{ kind: 'brake', message: `the brake holds: ${brake.text}`, next: 'fleetctl brake' }] : []

/** Machines that are cordoned or draining. */
export const cordonProblems = ({ machines }: ClusterFacts): readonly ClusterProblem[] =>
  [...machines.values()].flatMap(({ id, cordon }): readonly ClusterProblem[] =>
    cordon === undefined
      ? []
      : [{ kind: 'machine', about: id, message: `${id} is ${cordon}`, next: `fleetctl uncordon ${id}` }],
  )

/** Machines that have announced their shutdown and are still up, other than for a reboot in turn. They get no units. */
export const shutdownProblems = ({ knownMachines }: ClusterFacts): readonly ClusterProblem[] =>
  knownMachines
    .filter(({ state, reboot }) => state === 'shutting-down' && reboot?.state !== 'cleared')
    .map(({ id }) => ({
      kind: 'machine',
      about: id,
      message: `${id} is shutting down`,
      reasons: ['if that does not end, a unit may be slow to stop or to move'],
      next: readFleetdLog(id),
    }))

/** Machines that no longer have the address in their certificate. Only the machine can tell. */
export const addressProblems = ({ certificates, machines }: ClusterFacts): readonly ClusterProblem[] =>
  certificates
    .filter(({ machineId, hasLostAddress }) => hasLostAddress === true && machines.has(machineId))
    .map(({ machineId, address }) => ({
      kind: 'address',
      about: machineId,
      message: `${machineId} no longer has the address ${address}, which is in its certificate`,
      reasons: ['an agent gets no lease in the overlay network for another address'],
      next: `on ${machineId}: fleetctl machine readdress`,
    }))

/**
 * Machines that report another address than the cluster uses for them. The remedy offers to confirm the reported address
 * only if it could be the machine's own.
 */
export function addressMismatchProblems({ knownMachines, certificates }: ClusterFacts): readonly ClusterProblem[] {
  const used = new Set(knownMachines.map(({ primaryIp }) => primaryIp))
  const certified = new Map(certificates.map((certificate) => [certificate.machineId, certificate]))
  return knownMachines.flatMap(({ id, primaryIp, reportedIp }): readonly ClusterProblem[] => {
    const certificate = certified.get(id)
    if (reportedIp === undefined || certificate?.hasLostAddress === true) return []
    const label = `fleetctl machine label ${id} ${addressLabel}`
    const isPlausible = ipAddressScope(reportedIp) === 'network' && !used.has(reportedIp)
    const otherwise =
      certificate?.role === 'agent'
        ? `correct public_ip in its fleet.conf; if that is not the cause, it may be stolen: fleetctl machine revoke ${id}`
        : 'correct public_ip in its fleet.conf, and restart its fleetd; see: fleetctl list-machines'
    return [
      {
        kind: 'address-mismatch',
        about: id,
        message: `${id} reports the address ${reportedIp}, but names and ssh use ${primaryIp || 'none'}`,
        reasons: [
          `only its certificate or the label ${addressLabel} gives a machine its address`,
          'if the reported address is out of date, restart its fleetd',
        ],
        next: isPlausible
          ? `if you know that the reported address is this machine's: ${label}=${reportedIp}`
          : otherwise,
      },
    ]
  })
}

/**
 * Agents that report the host name of one member. A name that several members have is the default of an image, and
 * machines with one address, or on loopback, share a host.
 */
export function hostNameProblems({ certificates, machines }: ClusterFacts): readonly ClusterProblem[] {
  const namesakesOf = indexMembersByName(machines, certificates)
  return certificates.flatMap(({ machineId, role, address = '' }): readonly ClusterProblem[] => {
    const machine = role === 'agent' ? machines.get(machineId) : undefined
    const [member, another] = machine === undefined ? [] : namesakesOf(machine)
    if (member === undefined || another !== undefined) return []
    if (member.address === address || /^(127\.|::1$)/.test(address)) return []
    // `node1.a.example` and `node1.b.example` are different names.
    const [claimed = '', real = ''] = [machine, machines.get(member.machineId) ?? member].map((one) =>
      one?.hostName?.toLowerCase(),
    )
    if (claimed !== real && claimed.includes('.') && real.includes('.')) return []
    return [
      {
        kind: 'machine',
        about: machineId,
        message: `the agent ${machineId} reports the host name of a member: ${machine?.hostName}`,
        next: 'give it another host name and restart its fleetd, or revoke it if it is not yours; see: fleetctl list-machines',
      },
    ]
  })
}

const namedUnitsMax = 50

/** Machines that are registered but cannot publish the states of their units. */
export const staleMachineProblems = (
  { anomalies }: ClusterFacts,
  units: readonly UnitHealth[],
): readonly ClusterProblem[] => {
  const unknown = units.filter(({ kind }) => kind === 'unknown')
  return (anomalies?.staleMachines ?? []).map((id) => {
    const names = unknown.filter(({ machineId }) => machineId === id).map(({ name }) => name)
    const message = `${id} cannot report the states of its units: its fleetd cannot read systemd or use the store`
    const reasons = names.length === 0 ? [] : [`may not run: ${joinTruncated(names, namedUnitsMax)}`]
    return { kind: 'stale', about: id, message, reasons, next: readFleetdLog(id) }
  })
}

/** Machines that are kept out of the cluster because another live machine has their ID, as after cloning a disk. */
export const duplicateIdProblems = ({ anomalies, machines }: ClusterFacts): readonly ClusterProblem[] =>
  (anomalies?.duplicateMachines ?? []).map(({ machineId, primaryIp }) => {
    const [holder, other] = [machines.get(machineId)?.primaryIp, primaryIp].map((ip) => ip || 'an unknown address')
    return {
      kind: 'duplicate-id',
      about: machineId,
      message: `two machines have the ID of ${machineId}: the one at ${holder} is in the cluster, and the one at ${other} is kept out`,
      reasons: ['after the remedy, reboot the copy; it can then join like a new machine'],
      next: `on the one that is the copy: ${newMachineIdCommand}`,
    }
  })
