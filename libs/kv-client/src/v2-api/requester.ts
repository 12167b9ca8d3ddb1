/**
 * Sends the requests of `createV2Api` with failover. A connection error or a 5xx status moves on to the next endpoint,
 * unless the request could then run twice. If all fail, the first 5xx with an error message from the store is returned.
 */

import { type HttpClient, isRequestNotSentError, readText } from '@cluster/http'
import { isClusterError, type Random } from '@cluster/prelude'
import type { EtcdConnectOptions } from '../connect-options.ts'
import { resolveEndpoint } from '../endpoints.ts'
import { failOver } from '../failover.ts'
import { responseSizeBytesMax } from '../limits.ts'
import { localStoreSockets } from '../local-store.ts'
import { basicAuthorization, fetchWithRedirects } from '../redirects.ts'
import { decodeKeysResponse, isRequestError } from '../v2-response.ts'
import { notEtcdError, V2ApiError, type V2EndpointFailure } from './failure.ts'
import { parseErrorMessage, type V2RequestOptions, type V2Response } from './json.ts'

/** The options of `createV2Api`. */
export type V2ApiOptions = Pick<
  EtcdConnectOptions,
  'username' | 'password' | 'tls' | 'requestTimeoutMs' | 'usesLocalStore'
> & {
  /** `http://HOST:PORT`, `https://HOST:PORT` or `unix:///PATH`, at least one; asked in this order until one answers. */
  readonly endpoints: readonly string[]
  /** Shuffles the endpoints that `sync` finds, to spread clients over the members. */
  readonly random: Random
  /** Called before each request is sent, including redirects and failover. */
  readonly onRequest?: (request: V2LoggedRequest) => void
}

/** A request as shown to `onRequest`. Passwords in the body are masked, and credentials are left out. */
export type V2LoggedRequest = {
  readonly method: string
  readonly url: string
  readonly socketPath?: string | undefined
  readonly body?: string | undefined
}

export type V2RequestSender = ReturnType<typeof createV2RequestSender>

/** Minimum timeout for the response headers of a watch. */
const longPollToHeadersMs = 30_000
/** Minimum timeout while the server hashes a password. A slow machine needs seconds to start that thread and hash. */
const hashingToHeadersMs = 5000

/** Creates the object that sends HTTP requests with endpoint failover; the keys, members and auth APIs share it. */
export function createV2RequestSender(client: HttpClient, options: V2ApiOptions) {
  const { requestTimeoutMs = 1000, onRequest, random } = options
  const authorization = basicAuthorization(options)
  let { endpoints } = options
  let first = 0

  /** @param trusted the endpoints that may see the credentials, in the order in which they are tried */
  async function fetchWhole(endpoint: string, trusted: readonly string[], call: V2RequestOptions): Promise<V2Response> {
    const { method, body, isLongPoll = false, signal } = call
    // fleetd's socket passes a request on to the member that its Host header names, with the machine's certificate.
    const isRelayed = endpoints[0] === `unix://${localStoreSockets.fleetd}`
    const place = {
      ...(isRelayed && { socketPath: localStoreSockets.fleetd }),
      ...resolveEndpoint(endpoint, call.target),
    }
    const report = (url: string) => onRequest?.({ ...place, method, url, body: body?.shown ?? body?.text })
    // A login waits longer only at the last endpoint, so that it does not delay a failover.
    const setsPassword = body?.shown !== undefined && body.shown !== body.text
    const isHashed = setsPassword || (authorization !== undefined && endpoint === trusted.at(-1))
    const timeToHeadersMs = Math.max(
      requestTimeoutMs,
      isLongPoll ? longPollToHeadersMs : isHashed ? hashingToHeadersMs : 0,
    )
    const idleTimeoutMs = isLongPoll ? Number.POSITIVE_INFINITY : requestTimeoutMs
    const response = await fetchWithRedirects(
      { client, authorization, endpoints: trusted, onRequest: report, refuse: notEtcdError },
      { ...place, method, body, timeToHeadersMs, idleTimeoutMs, signal },
    )
    const text = await readText(response.body, { sizeBytesMax: responseSizeBytesMax })
    return { status: response.status, headers: response.headers, text }
  }

  /** @throws V2ApiError `kv-client/unavailable`, `kv-client/aborted`, `kv-client/not-etcd` */

  const send = async (call: V2RequestOptions): Promise<V2Response> => {
    const asked = endpoints
    // As in etcdctl, endpoints are tried in list order, starting at the last one that answered.
    const order = [...asked.slice(first), ...asked.slice(0, first)]
    const rotation = {
      inOrder: () => order,
      succeeded: (endpoint: string) => {
        if (asked === endpoints && endpoint !== order[0]) first = asked.indexOf(endpoint)
      },
      failed: () => undefined,
    }
    let explained: V2Response | undefined
    const result = await failOver<V2Response, V2EndpointFailure>(
      rotation,
      { isIdempotent: !call.isOnce },
      async (endpoint) => {
        try {
          const answer = await fetchWhole(endpoint, order, call)
          const { status, text } = answer
          if (status < 500 || isKeyError(answer)) return { kind: 'answered', value: answer }
          if (parseErrorMessage(text) !== undefined) explained ??= answer
          return { kind: 'failed', failure: { kind: 'server-error', endpoint, status }, mayHaveExecuted: true }
        } catch (error) {
          if (call.signal?.aborted === true || isClusterError(error, 'http/aborted')) {
            throw new V2ApiError('kv-client/aborted', 'the request was given up', { cause: error })
          }
          if (error instanceof V2ApiError) throw error
          return {
            kind: 'failed',
            failure: { kind: 'unreachable', endpoint, error },
            mayHaveExecuted: !isRequestNotSentError(error),
          }
        }
      },
    )
    if (result.ok) return result.value
    if (explained !== undefined) return explained
    const attempts = result.error.failures
    const errors = attempts.flatMap((attempt) => (attempt.kind === 'unreachable' ? [attempt.error] : []))
    throw new V2ApiError('kv-client/unavailable', `none of ${asked.length} endpoints answered`, {
      failure: { kind: 'unavailable', attempts },
      hint: `check that the store runs and can be reached: ${asked.join(', ')}`,
      cause: new AggregateError(errors, ''),
    })
  }

  return {
    endpoints: () => endpoints,
    send,
    /** Sends a GET to one endpoint, without failover and without credentials. @throws HttpError */
    getFrom: (endpoint: string, target: string, signal?: AbortSignal) =>
      fetchWhole(endpoint, [], { method: 'GET', target, signal }),
    replaceEndpoints: (replacement: readonly string[]) => {
      if (replacement.toSorted().join() === endpoints.toSorted().join()) return
      endpoints = shuffled(replacement, random)
      first = 0
    },
  }
}

/** Whether a response with a 5xx status is about the key, so that another member would answer the same. */
function isKeyError({ status, headers, text }: V2Response): boolean {
  const decoded = decodeKeysResponse(status, headers, text)
  return decoded.ok && decoded.value.kind === 'refused' && isRequestError(decoded.value)
}

function shuffled(endpoints: readonly string[], random: Random): readonly string[] {
  const mixed = [...endpoints]
  for (let last = mixed.length - 1; last > 0; last--) {
    const other = Math.floor(random.next() * (last + 1))
    const [left, right] = [mixed[last], mixed[other]]
    if (left !== undefined && right !== undefined) [mixed[last], mixed[other]] = [right, left]
  }
  return mixed
}
