import { ClusterError, isClusterError } from '@cluster/prelude'

export type SimErrorCode =
  /** A promise was broken; the message says which. */
  'sim/broken-promise'

export class SimError extends ClusterError<SimErrorCode> {
  override readonly name = 'SimError'
}

/** Ends the life: `what` breaks this promise. */
export function broken(promise: string, what: string): never {
  throw new SimError('sim/broken-promise', `${promise}: ${what}`, { hint: 'run the seed again to see the same' })
}

/** A broken promise, or an invariant of the code itself. */
export function promiseOf(error: unknown): string {
  if (!(error instanceof Error)) throw error
  return isClusterError(error) ? error.message : `${error.name}: ${error.message}`
}
