/** The first argument of every operation that talks to a cluster. */
import { type FleetClient, type FleetErrorResponse, isFleetApiError, renderRefusals } from '@cluster/fleet-api'
import { type Clock, isClusterError } from '@cluster/prelude'

/** The first argument of every operation: the client to use, and the signal that cancels it. */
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

/** Awaits a request, or returns `undefined` if it fails. Use it only to enrich messages, never to make a decision. */
export const unlessFailed = <Answer>(request: Promise<Answer>): Promise<Answer | undefined> =>
  request.catch((error: unknown) => (isAborted(error) ? Promise.reject(error) : undefined))

/** As `unlessFailed`, for a list. */
export const emptyOnError = async <Item>(request: Promise<readonly Item[]>) => (await unlessFailed(request)) ?? []

/** fleetd's reply with status 409. @throws any other error */
export function conflictAnswer(error: unknown): FleetErrorResponse {
  if (isFleetApiError(error) && error.answer?.status === 409) return error.answer
  throw error
}

/** The message of a reply with status 409. @throws any other error */
export const conflictReason = (error: unknown): string => conflictAnswer(error).message

/** The lines of an error reply, with `prefix` before the first. */
export function answerLines({ message, refusals }: FleetErrorResponse, prefix = ''): readonly string[] {
  const [first, ...others] = refusals === undefined ? [message] : renderRefusals(refusals)
  return [`${prefix}${first}`, ...others]
}

/** fleetd answers 404 for a store that has no members. */
export function undefinedIfNotFound(error: unknown): undefined {
  if (!isFleetApiError(error) || error.answer?.status !== 404) throw error
}

/** For a request that only a member answers. @throws any other error */
export function undefinedOnAgent(error: unknown): undefined {
  if (!isFleetApiError(error) || error.answer?.status !== 409) throw error
}
