import { ClusterError, isClusterError } from '@cluster/prelude'

export type SimErrorCode =
  /** A simulation of Raft has violated an invariant; the message names it. */
  'sim/invariant-violated'

export class SimError extends ClusterError<SimErrorCode> {
  override readonly name = 'SimError'
}

/** Ends the run with a violation of the invariant. */
export function violated(invariant: string, evidence: string): never {
  throw new SimError('sim/invariant-violated', `${invariant}: ${evidence}`, {
    hint: 'run the seed again to reproduce it',
  })
}

/** The invariant that an error violates: one of the checker's, or an assertion in the code under test. */
export function describeViolation(error: unknown): string {
  if (!(error instanceof Error)) throw error
  return isClusterError(error) ? error.message : `${error.name}: ${error.message}`
}
