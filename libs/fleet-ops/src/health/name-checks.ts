/** The checks of machines that do not resolve the cluster's names. Names may be set up on only some machines on purpose. Pure. */
import { namesHostIn } from '@cluster/unit-file/internal'
import { joinTruncated } from '../text.ts'
import type { ClusterFacts } from './facts.ts'
import type { ClusterProblem } from './problem.ts'
import { machineProblem } from './problem-text.ts'

const machinesWithoutNames = ({ knownMachines }: ClusterFacts): readonly string[] =>
  knownMachines.flatMap(({ id, resolvesNames }) => (resolvesNames === false ? id : []))

/** Machines that run a unit whose text has one of the cluster's names, as that of the edge has, and cannot resolve it. */
export function nameServerProblems(facts: ClusterFacts): readonly ClusterProblem[] {
  const lacking = machinesWithoutNames(facts)
  if (lacking.length === 0) return []
  const launched = facts.units.filter(({ targetState }) => targetState === 'launched')
  const clients = new Set(
    launched.flatMap(({ name, options }) => (namesHostIn(options, 'cluster.internal') ? name : [])),
  )
  const byMachine = Map.groupBy(
    facts.states.filter(({ name }) => clients.has(name)),
    ({ machineId }) => machineId,
  )
  return lacking.flatMap((id) => {
    const units = byMachine.get(id)?.map(({ name }) => name)
    return units === undefined ? [] : machineProblem({ code: 'no-name-server', about: id, units })
  })
}

/** A unit may also have a name in a file or a secret, or may move to such a machine later. */
export function nameServerNotes(facts: ClusterFacts): readonly string[] {
  const lacking = machinesWithoutNames(facts)
  if (lacking.length === 0 || !facts.knownMachines.some(({ resolvesNames }) => resolvesNames)) return []
  return [
    `names: the cluster's names do not resolve on ${joinTruncated(lacking, 3)}, unlike on other machines; run there: fleetctl names setup`,
  ]
}
