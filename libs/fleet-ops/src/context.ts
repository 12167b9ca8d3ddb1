/** The first argument of every operation that talks to a cluster. */
import type { FleetClient } from '@cluster/fleet-api/browser'
import { type Clock, isClusterError } from '@cluster/prelude'

export type OpsContext = {
  readonly fleet: FleetClient
  /** Default: the system clock. */
  readonly clock?: Clock | undefined
  /** Cancels requests and waits. Changes that were already sent stay in effect. */
  readonly signal?: AbortSignal | undefined
}

/** Whether an error comes from the caller's abort signal. */
export const isAborted = (error: unknown): boolean =>
  isClusterError(error, 'fleet-api/aborted') || (error instanceof Error && error.name === 'AbortError')

/** The list, or an empty one if the request fails. Only for lists that improve a message; never decide on the result. */
export const emptyOnError = <Item>(request: Promise<readonly Item[]>): Promise<readonly Item[]> =>
  request.catch((error: unknown) => {
    if (isAborted(error)) throw error
    return []
  })
