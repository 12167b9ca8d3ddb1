/** The checks of machines and of the engine. Pure. */
import { newMachineIdCommand } from '@cluster/fleet-api/browser'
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
      const next = `start it; if it is gone for good: fleetctl machine ${certified.has(id) ? 'revoke' : 'forget'} ${id}`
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

const namedUnitsMax = 50

/** Machines that are registered but cannot publish the states of their units. */
export const staleMachineProblems = (
  { anomalies }: ClusterFacts,
  units: readonly UnitHealth[],
): readonly ClusterProblem[] => {
  const unknown = units.filter(({ health }) => health === 'unknown')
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
