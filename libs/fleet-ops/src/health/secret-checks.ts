/** The checks of the cluster's key for secrets. */
import type { ClusterFacts } from './facts.ts'
import type { ClusterProblem } from './problem.ts'

/** A key that no machine can open, and values that it does not open. */
export function secretProblems({ secrets: { key, secrets } = none }: ClusterFacts): readonly ClusterProblem[] {
  if (key.state === 'lost' || (key.state === 'none' && secrets.length > 0)) {
    const message = 'no machine that is up has the key for secrets: units that need one cannot start on another machine'
    return [{ kind: 'secrets', message, next: 'fleetctl secret recover < KEY_FILE' }]
  }
  return secrets
    .filter((secret) => secret.key === 'unknown')
    .map(({ application, name }) => ({
      kind: 'secrets',
      about: `${application}/${name}`,
      message: `the secret ${application}/${name} is encrypted to a key that the cluster no longer has`,
      next: `fleetctl secret set --yes ${application}/${name} < FILE`,
    }))
}

const none: NonNullable<ClusterFacts['secrets']> = { key: { state: 'none', keepers: [] }, secrets: [] }
