/** The failover loop of every client in this package: v2 requests, v2 watches, the administration API and v3 calls. */
import { err, ok, type Result } from '@cluster/prelude'
import type { Endpoint, Endpoints } from './endpoints.ts'

/** The result of sending a request to one endpoint. */
export type Attempt<Value, Failure> =
  | { readonly kind: 'answered'; readonly value: Value }
  | {
      readonly kind: 'failed'
      readonly failure: Failure
      /** The server may have executed the request. */
      readonly mayHaveExecuted: boolean
      /** The server is healthy and only rejected this request, so it keeps its place in the order. Default: false. */
      readonly isHealthy?: boolean
    }

export type FailoverFailure<Failure> = {
  /** One for each endpoint that was tried, in order. */
  readonly failures: readonly Failure[]
  /** The failure that ended the loop because a retry could execute the request twice. */
  readonly ambiguous?: Failure
}

/**
 * Tries each endpoint once, until one answers, and reports each result to `endpoints`. A request that is not idempotent
 * goes to the next endpoint only if it certainly was not executed.
 *
 * @param attempt throws an error that every endpoint would give, which ends the loop
 */
export async function failOver<Value, Failure>(
  endpoints: Pick<Endpoints, 'inOrder' | 'succeeded' | 'failed'>,
  { isIdempotent }: { readonly isIdempotent: boolean },
  attempt: (endpoint: Endpoint) => Promise<Attempt<Value, Failure>>,
): Promise<Result<Value, FailoverFailure<Failure>>> {
  const failures: Failure[] = []
  for (const endpoint of endpoints.inOrder()) {
    const result = await attempt(endpoint)
    if (result.kind === 'answered') {
      endpoints.succeeded(endpoint)
      return ok(result.value)
    }
    if (result.isHealthy !== true) endpoints.failed(endpoint)
    failures.push(result.failure)
    if (result.mayHaveExecuted && !isIdempotent) return err({ failures, ambiguous: result.failure })
  }
  return err({ failures })
}
