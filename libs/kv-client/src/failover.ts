/** The failover loop of every client in this package: v2 requests, v2 watches, the administration API and v3 calls. */

import { KvError, type KvErrorCode } from '@cluster/kv'
import { describeError, err, isClusterError, ok, type Result } from '@cluster/prelude'
import type { EtcdClientState } from './connect-options.ts'
import type { Endpoint, EndpointPool } from './endpoints.ts'

/** The result of sending a request to one endpoint. */
export type EndpointAttempt<Value, Failure> =
  | { readonly kind: 'answered'; readonly value: Value }
  | {
      readonly kind: 'failed'
      readonly failure: Failure
      /** The server may have executed the request. */
      readonly mayHaveExecuted: boolean
      /** The server is healthy and only rejected this request, so it is not marked as failed. Default: false. */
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
  endpoints: Pick<EndpointPool, 'inOrder' | 'succeeded' | 'failed'>,
  { isIdempotent }: { readonly isIdempotent: boolean },
  attempt: (endpoint: Endpoint) => Promise<EndpointAttempt<Value, Failure>>,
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

const codesByImportance: readonly KvErrorCode[] = ['kv/unavailable', 'kv/timeout', 'kv/invalid-answer', 'kv/refused']

/** Prefers a rejection, then an invalid response, then a timeout, then an unreachable endpoint. */
export const mostInformativeError = (failures: readonly KvError[]): KvError =>
  failures.reduce((best, next) =>
    codesByImportance.indexOf(next.code) > codesByImportance.indexOf(best.code) ? next : best,
  )

/** Combines the failures of all endpoints into one error, with the most informative code among them. */
export function allEndpointsFailedError(failures: readonly KvError[], context: EtcdClientState): KvError {
  const { endpoints, requestTimeoutMs } = context
  const best = mostInformativeError(failures)
  if (failures.length === 1 || best.code === 'kv/refused') return best
  return new KvError(
    best.code,
    `none of ${endpoints.all.length} endpoints answered within ${requestTimeoutMs} ms each`,
    {
      hint: `check that the store runs and can be reached: ${endpoints.all.join(', ')}`,
      cause: new AggregateError(failures.map(withRefusalReason), ''),
    },
  )
}

/** An `AggregateError` prints only top-level messages, where "cannot be reached" would hide why a server was refused. */
function withRefusalReason(failure: KvError): KvError {
  for (let cause = failure.cause; cause instanceof Error; cause = cause.cause) {
    if (isClusterError(cause, 'http/permission-denied'))
      return new KvError(failure.code, describeError(cause).join('; '))
    if (!isClusterError(cause, 'http/tls') || !(cause.cause instanceof Error)) continue
    return new KvError(failure.code, `${cause.message}: ${cause.cause.message}`, { hint: cause.hint, cause })
  }
  return failure
}

/** The delay before a watch reconnects, and the number of consecutive failures at which it gives up. */
export const watchRetryPolicy = { initialMs: 50, maxMs: 2000, failuresMax: 5 }
