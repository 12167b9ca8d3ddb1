/** The checks of a cluster whose machines have different versions. Pure. */
import { joinTruncated } from '../text.ts'
import type { ClusterFacts } from './facts.ts'
import type { ClusterProblem } from './problem.ts'
import { machineProblem } from './problem-text.ts'

/** Machines that are up, and lack features that the cluster uses. */
export const versionProblems = ({
  knownMachines,
  machines,
}: Pick<ClusterFacts, 'knownMachines' | 'machines'>): readonly ClusterProblem[] =>
  knownMachines
    .filter(({ id, versionSkew }) => versionSkew === 'too-old' && machines.has(id))
    .map(({ id, role }) => machineProblem({ code: 'too-old', about: id, isAgent: role === 'agent' }))

/** An upgrade that is under way is no problem, but it holds new features back. */
export function versionNotes({ knownMachines }: Pick<ClusterFacts, 'knownMachines'>): readonly string[] {
  const behind = knownMachines.filter(({ versionSkew }) => versionSkew === 'behind').map(({ id }) => id)
  return behind.length === 0 ? [] : [`New features wait for the upgrade of ${joinTruncated(behind, 5)}`]
}
