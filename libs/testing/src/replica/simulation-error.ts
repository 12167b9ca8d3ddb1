import { ClusterError } from '@cluster/prelude'

/** What a check has found. */
export type Finding = { readonly message: string; readonly hint: string; readonly cause?: unknown }

type SimulationErrorCode =
  /** A simulation of your state machine has failed a check. The error's `seed` reproduces the run. */
  'testing/simulation-failed'

/** The error `testing/simulation-failed`. Its message has the seed; `cause` is what your code threw, if anything. */
export class ReplicaSimulationError extends ClusterError<SimulationErrorCode> {
  override readonly name = 'ReplicaSimulationError'
  /** Reproduces the run, together with the same options. */
  readonly seed: number
  /** The events up to the failure, one line each. */
  declare readonly transcript: readonly string[]

  constructor(seed: number, transcript: readonly string[], { message, hint, cause }: Finding) {
    super('testing/simulation-failed', `seed ${seed}: ${message}`, { hint, cause })
    this.seed = seed
    // Not enumerable, so that test runners do not print hundreds of lines.
    Object.defineProperty(this, 'transcript', { value: transcript })
  }
}
