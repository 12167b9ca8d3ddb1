/** The checks of the cluster's key for secrets. */
import type { ClusterFacts } from './facts.ts'
import type { ClusterProblem } from './problem.ts'
import { storeProblem } from './problem-text.ts'

/** A key that no machine can open, and values that it does not open. */
export function secretProblems({ secrets: { key, secrets } = none }: ClusterFacts): readonly ClusterProblem[] {
  if (key.state === 'lost' || (key.state === 'none' && secrets.length > 0))
    return [storeProblem({ code: 'secret-key-lost' })]
  return secrets
    .filter((secret) => secret.key === 'unknown')
    .map(({ application, name }) => storeProblem({ code: 'secret-unreadable', about: `${application}/${name}` }))
}

const none: NonNullable<ClusterFacts['secrets']> = { key: { state: 'none', keepers: [] }, secrets: [] }
