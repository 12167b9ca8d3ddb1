/**
 * Sends a v2 request with failover, and maps failures to `KvError`. A read is retried on the next endpoint after a
 * failure; a write only if it certainly was not executed.
 */

import {
  type FetchResponse,
  type HttpClient,
  type HttpErrorCode,
  type HttpHeaders,
  headerOf,
  readText,
  wasNotSent,
} from '@cluster/http'
import { KvError } from '@cluster/kv'
import { isClusterError, type Logger } from '@cluster/prelude'
import type { Endpoint, Endpoints } from './endpoints.ts'
import { type Attempt, failOver } from './failover.ts'
import { answerSizeBytesMax } from './limits.ts'
import { fetchWithRedirects } from './redirects.ts'
import { decodeKeysResponse, type KeysResponse } from './v2-response.ts'

/** What all requests of one client share. */
export type Connection = {
  readonly client: HttpClient
  readonly endpoints: Endpoints
  readonly requestTimeoutMs: number
  /** The value of the `Authorization` header. */
  readonly authorization: string | undefined
  readonly log: Logger
}

export type Exchange = {
  readonly method: 'GET' | 'HEAD' | 'PUT' | 'DELETE'
  /** The escaped path and query. */
  readonly target: string
  /** A URL-encoded request body. */
  readonly form?: string
  readonly signal?: AbortSignal | undefined
}

/** A decoded response, and the endpoint that sent it. */
export type EndpointResponse = {
  readonly endpoint: Endpoint
  readonly answer: KeysResponse
  readonly clusterId: string | undefined
}

/**
 * Tries the endpoints in order until one sends a valid response.
 * @throws KvError `kv/unavailable`, `kv/timeout`, `kv/invalid-answer`, `kv/aborted`
 */
export async function exchange(connection: Connection, request: Exchange): Promise<EndpointResponse> {
  const { endpoints, requestTimeoutMs, log } = connection
  const isWrite = request.method === 'PUT' || request.method === 'DELETE'
  const result = await failOver(endpoints, { isIdempotent: !isWrite }, async (endpoint) => {
    const attempt = await tryEndpoint(connection, endpoint, request)
    if (attempt.kind === 'answered') return attempt
    const { failure } = attempt
    // All members hold the same data, so a response that is too large at one is too large at all.
    if (failure.code === 'kv/aborted' || isClusterError(failure.cause, 'http/body-too-large')) throw failure
    log.debug('endpoint failed', { endpoint, code: failure.code, reason: failure.message })
    return attempt
  })
  if (result.ok) return result.value
  throw result.error.ambiguous ?? allEndpointsFailed(result.error.failures, endpoints.all, requestTimeoutMs)
}

/** Checks the health of one endpoint with a local read, which puts no load on the other members. */
export async function checkEndpoint(connection: Connection, endpoint: Endpoint): Promise<void> {
  const attempt = await tryEndpoint(connection, endpoint, { method: 'GET', target: '/v2/keys/any' })
  if (attempt.kind === 'failed' && attempt.isHealthy !== true) throw attempt.failure
}

async function tryEndpoint(
  connection: Connection,
  endpoint: Endpoint,
  request: Exchange,
): Promise<Attempt<EndpointResponse, KvError>> {
  let response: FetchResponse
  let text: string
  try {
    const idleTimeoutMs = connection.requestTimeoutMs
    response = await fetchFrom(connection, endpoint, { ...request, idleTimeoutMs })
    text = await readText(response.body, { sizeBytesMax: answerSizeBytesMax })
  } catch (error) {
    return { kind: 'failed', failure: toKvError(error, endpoint), mayHaveExecuted: !wasNotSent(error) }
  }
  const decoded = decodeKeysResponse(response.status, response.headers, text)
  if (!decoded.ok) {
    // A proxy answers 502 to 504 when its backend is unreachable.
    const error = [502, 503, 504].includes(response.status)
      ? cannotServe(endpoint, `status ${response.status}`)
      : invalidAnswer(endpoint, decoded.error.found)
    return { kind: 'failed', failure: error, mayHaveExecuted: true }
  }
  const answer = decoded.value
  if (answer.kind === 'refused' && response.status >= 500) {
    const remedy = remedies.get(answer.cause)
    const isRefused = remedy !== undefined
    const error = isRefused ? refusedBy(endpoint, answer, remedy) : cannotServe(endpoint, wordsOf(answer))
    return { kind: 'failed', failure: error, mayHaveExecuted: !isRefused, isHealthy: isRefused }
  }
  return { kind: 'answered', value: { endpoint, answer, clusterId: clusterIdOf(response.headers) } }
}

/** Error causes that guarantee that nothing was written, each with a hint for the operator. */
const remedies: ReadonlyMap<string, string> = new Map([
  ['etcdserver: no space', 'make room on the disk of the store: writing goes on by itself'],
  ['etcdserver: too many requests', 'write fewer at once'],
  ['etcdserver: request is too large', 'store less in one key'],
])

type Refused = KeysResponse & { readonly kind: 'refused' }

const wordsOf = ({ reason, cause }: Refused): string => (cause === '' ? reason : `${reason}: ${cause}`)

/** Converts an etcd error to `kv/refused`, quoting its message. */
export const refusedBy = (endpoint: Endpoint, answer: Refused, hint?: string): KvError =>
  new KvError('kv/refused', `${endpoint} refused: ${wordsOf(answer)} (etcd error ${answer.errorCode})`, { hint })

/** The cluster ID from the response headers. */
export const clusterIdOf = (headers: HttpHeaders): string | undefined => headerOf(headers, 'x-etcd-cluster-id')

export type FetchFrom = Exchange & { readonly idleTimeoutMs: number }

/**
 * Sends a request to one endpoint. The request timeout applies to the response headers, and restarts at each redirect.
 * @throws HttpError, and KvError `kv/invalid-answer` for an invalid redirect
 */
export function fetchFrom(
  { client, endpoints, requestTimeoutMs, authorization }: Connection,
  endpoint: Endpoint,
  { method, target, form, signal, idleTimeoutMs }: FetchFrom,
): Promise<FetchResponse> {
  const refuse = (found: string): KvError => invalidAnswer(endpoint, found)
  return fetchWithRedirects(
    { client, authorization, endpoints: endpoints.all, refuse },
    {
      url: endpoint + target,
      method,
      body: form === undefined ? undefined : { type: 'application/x-www-form-urlencoded', text: form },
      timeToHeadersMs: requestTimeoutMs,
      idleTimeoutMs,
      signal,
    },
  )
}

/** Converts a transport error to a `KvError`. A `KvError` passes unchanged. */
export function toKvError(error: unknown, endpoint: Endpoint): KvError {
  if (error instanceof KvError) return error
  if (!isClusterError<HttpErrorCode>(error)) {
    return new KvError('kv/unavailable', `asking ${endpoint} failed`, { cause: error })
  }
  if (error.code === 'http/aborted')
    return new KvError('kv/aborted', 'the caller gave up the request', { cause: error })
  if (error.code === 'http/body-too-large') {
    const sizeMiB = answerSizeBytesMax / 1024 / 1024
    return new KvError(
      'kv/invalid-answer',
      `what ${endpoint} holds there is larger than ${sizeMiB} MiB, so it was not read`,
      {
        hint: 'find large values below these keys and delete them',
        cause: error,
      },
    )
  }
  if (error.code === 'http/invalid-answer' || error.code === 'http/bad-request') {
    return new KvError('kv/invalid-answer', `${endpoint} does not answer as etcd does`, {
      hint: invalidResponseHint,
      cause: error,
    })
  }
  if (wasNotSent(error)) {
    return new KvError('kv/unavailable', `${endpoint} cannot be reached`, { hint: error.hint, cause: error })
  }
  // Keep the message of a timeout, because it states the duration.
  const message = error.code === 'http/timeout' ? error.message : `${endpoint} was asked and did not answer`
  const hint = 'check that the server is not overloaded or stopped'
  return new KvError('kv/timeout', message, { hint, cause: error })
}

const invalidResponseHint = 'check that the endpoint is the client address of an etcd with its v2 API on (--enable-v2)'

/** The error for a response that is not valid for etcd. */
export const invalidAnswer = (endpoint: Endpoint, found: string): KvError =>
  new KvError('kv/invalid-answer', `${endpoint} does not answer as etcd does: found ${found}`, {
    hint: invalidResponseHint,
  })

const cannotServe = (endpoint: Endpoint, said: string): KvError =>
  new KvError('kv/timeout', `${endpoint} could not finish the request: ${said}`, {
    hint: 'check that a majority of the members is running',
  })

/** Combines the failures of all endpoints into one error, with the most informative code among them. */
export function allEndpointsFailed(failures: readonly KvError[], all: readonly Endpoint[], timeoutMs: number): KvError {
  const [only, ...others] = failures
  if (only !== undefined && others.length === 0) return only
  const codes = new Set(failures.map(({ code }) => code))
  const refusal = failures.find((failure) => failure.code === 'kv/refused')
  if (refusal !== undefined) return refusal
  const code = codes.has('kv/invalid-answer')
    ? 'kv/invalid-answer'
    : codes.has('kv/timeout')
      ? 'kv/timeout'
      : 'kv/unavailable'
  const cause = new AggregateError(failures.map(withTlsReason), '')
  return new KvError(code, `none of ${all.length} endpoints answered within ${timeoutMs} ms each`, {
    hint: `check that the store runs and can be reached: ${all.join(', ')}`,
    cause,
  })
}

/** An `AggregateError` prints only top-level messages, where "cannot be reached" would hide a certificate error. */
function withTlsReason(failure: KvError): KvError {
  for (let cause = failure.cause; cause instanceof Error; cause = cause.cause) {
    if (!isClusterError(cause, 'http/tls') || !(cause.cause instanceof Error)) continue
    return new KvError(failure.code, `${cause.message}: ${cause.cause.message}`, { hint: cause.hint, cause })
  }
  return failure
}
