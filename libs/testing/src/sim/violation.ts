import { ClusterError, isClusterError } from '@cluster/prelude'

export type SimErrorCode =
  /** An invariant was violated; the message names it. */
  'sim/broken-promise'

export class SimError extends ClusterError<SimErrorCode> {
  override readonly name = 'SimError'
}

/** Ends the run with a violation of the invariant; `what` describes the evidence. */
export function broken(promise: string, what: string): never {
  throw new SimError('sim/broken-promise', `${promise}: ${what}`, { hint: 'run the seed again to see the same' })
}

/** The invariant that an error violates: one of the checker's, or an assertion in the code under test. */
export function violatedInvariant(error: unknown): string {
  if (!(error instanceof Error)) throw error
  return isClusterError(error) ? error.message : `${error.name}: ${error.message}`
}
