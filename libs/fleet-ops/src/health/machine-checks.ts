/** The checks of machines and of the engine. Pure. */

import { findBrokenTunnels } from '@cluster/fleet-api'
import { ipAddressScope } from '@cluster/prelude'
import { indexMembersByName } from '../cluster/inventory.ts'
import type { ClusterFacts } from './facts.ts'
import type { ClusterProblem } from './problem.ts'
import { machineProblem, storeProblem } from './problem-text.ts'
import type { UnitHealth } from './unit-health.ts'

/** Machines that are down, or that have a certificate and never registered. One whose ports answer is not called away. */
export function awayProblems({
  machines,
  knownMachines,
  certificates,
  store,
  engine,
}: ClusterFacts): readonly ClusterProblem[] {
  // During a move, a machine that is not registered here may use the other store.
  if (engine?.pause !== undefined && engine.pause.cause !== 'other') return []
  const certified = new Set(certificates.map(({ machineId }) => machineId))
  const awaited = new Set(knownMachines.flatMap(({ id, isAwaited }) => (isAwaited ? id : [])))
  const stateOf = new Map(knownMachines.map(({ id, state }) => [id, state]))
  // `historyProblems` reports such a member, with the remedy.
  const isStale = (id: string) => store?.members.some(({ name, silence }) => name === id && silence === 'stale')
  return [...new Set([...stateOf.keys(), ...certified])]
    .filter((id) => !machines.has(id) && !isStale(id))
    .map((id): ClusterProblem => {
      if (awaited.has(id)) return machineProblem({ code: 'awaited', about: id })
      const isCertified = certified.has(id)
      if (certified.size > 0 && !isCertified) return machineProblem({ code: 'revoked', about: id })
      const { behind, silence } = store?.members.find(({ name }) => name === id) ?? {}
      if (behind !== undefined || silence !== undefined)
        return machineProblem({ code: 'not-serving', about: id, silence })
      return machineProblem({ code: stateOf.get(id) === 'shut-down' ? 'shut-down' : 'lost', about: id, isCertified })
    })
}

/** The engines are paused, or no machine that is up holds their lease. */
export function engineProblems({ engine, machines }: ClusterFacts): readonly ClusterProblem[] {
  if (engine?.pause !== undefined) return [storeProblem({ code: 'engines-paused', pause: engine.pause })]
  if (engine === undefined || machines.has(engine.machineId ?? '')) return []
  return [storeProblem({ code: 'no-leader' })]
}

/** The engine keeps units on lost machines. */
export const brakeProblems = ({ brake }: ClusterFacts): readonly ClusterProblem[] =>
  brake?.kind === 'held' ? [storeProblem({ code: 'brake', detail: brake.text })] : []

/** Machines that are cordoned, draining or drained. */
export function cordonProblems({ machines, knownMachines }: ClusterFacts): readonly ClusterProblem[] {
  const drained = new Set(knownMachines.flatMap(({ id, state }) => (state === 'drained' ? id : [])))
  return [...machines.values()].flatMap(({ id, cordon }) => {
    if (cordon === 'draining') return machineProblem({ code: cordon, about: id, isDrained: drained.has(id) })
    return cordon ? machineProblem({ code: cordon, about: id }) : []
  })
}

/** Machines that have announced their shutdown and are still up, other than for a reboot in turn. They get no units. */
export const shutdownProblems = ({ knownMachines }: ClusterFacts): readonly ClusterProblem[] =>
  knownMachines
    .filter(({ state, reboot }) => state === 'shutting-down' && reboot?.state !== 'cleared')
    .map(({ id }) => machineProblem({ code: 'shutting-down', about: id }))

/** Machines that no longer have the address in their certificate. Only the machine can tell. */
export const addressProblems = ({ certificates, machines }: ClusterFacts): readonly ClusterProblem[] =>
  certificates
    .filter(({ machineId, hasLostAddress }) => hasLostAddress === true && machines.has(machineId))
    .map(({ machineId, address }) => machineProblem({ code: 'address-lost', about: machineId, address }))

/** Machines that are up without an address, or without one for their overlay. */
export const missingAddressProblems = ({ knownMachines, machines }: ClusterFacts): readonly ClusterProblem[] =>
  knownMachines.flatMap(({ id, primaryIp, reportedIp, overlayNeedsIpv4 }) => {
    if (overlayNeedsIpv4 === true) return machineProblem({ code: 'overlay-needs-ipv4', about: id })
    const hasNone = machines.has(id) && primaryIp === '' && reportedIp === undefined
    return hasNone ? machineProblem({ code: 'no-address', about: id }) : []
  })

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
    const isPlausible = ipAddressScope(reportedIp) === 'network' && !used.has(reportedIp)
    const isAgent = certificate?.role === 'agent'
    return [machineProblem({ code: 'address-mismatch', about: id, reportedIp, primaryIp, isPlausible, isAgent })]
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
    return [machineProblem({ code: 'host-name-taken', about: machineId, hostName: machine?.hostName })]
  })
}

/** Machines that are registered, but cannot run units or cannot publish their states. */
export const staleMachineProblems = (
  { anomalies, knownMachines }: ClusterFacts,
  units: readonly UnitHealth[],
): readonly ClusterProblem[] => {
  const unknown = units.filter(({ kind }) => kind === 'unknown')
  const faults = new Map(knownMachines.flatMap(({ id, fault }) => (fault === undefined ? [] : [[id, fault] as const])))
  return Array.from(new Set([...faults.keys(), ...(anomalies?.staleMachines ?? [])]), (id) => {
    const subject = { about: id, units: unknown.filter(({ machineId }) => machineId === id).map(({ name }) => name) }
    const fault = faults.get(id)
    return machineProblem(
      fault === undefined ? { code: 'stale', ...subject } : { code: 'cannot-run-units', fault, ...subject },
    )
  })
}

/** Pairs of machines between which a probe of the overlay has failed, and machines that do not forward its packets. */
export const overlayProblems = ({ knownMachines }: ClusterFacts): readonly ClusterProblem[] => [
  ...findBrokenTunnels(knownMachines).map((tunnel) =>
    machineProblem({ code: 'overlay-unreachable', about: tunnel.from, tunnel }),
  ),
  ...knownMachines.flatMap(({ id, overlay }) =>
    overlay?.blockingChain
      ? machineProblem({ code: 'forwarding-blocked', about: id, chain: overlay.blockingChain })
      : [],
  ),
]

/** Machines whose processes stall for lack of memory. */
export const memoryProblems = ({ knownMachines }: ClusterFacts): readonly ClusterProblem[] =>
  knownMachines.flatMap(({ id, memoryPressure }) =>
    memoryPressure ? machineProblem({ code: 'memory-pressure', about: id, ...memoryPressure }) : [],
  )

/** Services that have ended and left processes. No work in progress explains those, because it may be waiting for them. */
export const leftoverProblems = ({ knownMachines }: ClusterFacts): readonly ClusterProblem[] =>
  knownMachines.flatMap(({ id, leftovers = [] }) =>
    leftovers.map((leftover) => machineProblem({ code: 'leftover', about: id, ...leftover })),
  )

/** Machines that are kept out of the cluster because another live machine has their ID, as after cloning a disk. */
export const duplicateIdProblems = ({ anomalies, machines }: ClusterFacts): readonly ClusterProblem[] =>
  (anomalies?.duplicateMachines ?? []).map(({ machineId, primaryIp }) =>
    machineProblem({
      code: 'duplicate-id',
      about: machineId,
      holderIp: machines.get(machineId)?.primaryIp,
      otherIp: primaryIp,
    }),
  )
