/**
 * Sends the requests of `createV2Api` with failover. A connection error or a 5xx status moves on to the next endpoint,
 * unless the request could then run twice. If all fail, the first 5xx with an error message from the store is returned.
 */

import { type HttpClient, type HttpHeaders, readText, wasNotSent } from '@cluster/http'
import { isClusterError, type Random } from '@cluster/prelude'
import { failOver } from '../failover.ts'
import { answerSizeBytesMax } from '../limits.ts'
import { fetchWithRedirects } from '../redirects.ts'
import { notEtcd, V2ApiError, type V2Attempt } from './failure.ts'
import { messageIn } from './json.ts'

/** A request as shown to `onRequest`. Passwords in the body are masked, and credentials are left out. */
export type V2Request = { readonly method: string; readonly url: string; readonly body?: string | undefined }

/** A request to send. */
export type V2Call = {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE'
  /** The escaped path and query. */
  readonly target: string
  readonly body?: { readonly type: 'form' | 'json'; readonly text: string; readonly shown: string }
  /** The request is not idempotent, so it is not retried if it may have arrived. */
  readonly isOnce?: boolean
  /** The body may take any time to arrive, so there is no idle timeout. */
  readonly isLongPoll?: boolean
  readonly signal?: AbortSignal | undefined
}

/** A complete response and its endpoint. A 5xx response always has the store's JSON error body. */
export type V2Response = {
  readonly endpoint: string
  readonly status: number
  readonly headers: HttpHeaders
  readonly text: string
}

export type Requester = {
  readonly endpoints: () => readonly string[]
  readonly replaceEndpoints: (endpoints: readonly string[]) => void
  /** @throws V2ApiError `kv-client/unavailable`, `kv-client/aborted`, `kv-client/not-etcd` */
  readonly send: (call: V2Call) => Promise<V2Response>
  /** Sends a GET to one URL, without failover. @throws HttpError */
  readonly getUrl: (url: string, signal?: AbortSignal) => Promise<V2Response>
}

export type RequesterOptions = {
  readonly client: HttpClient
  readonly endpoints: readonly string[]
  readonly authorization: string | undefined
  readonly requestTimeoutMs: number
  readonly random: Random
  readonly onRequest: (request: V2Request) => void
}

/** Minimum timeout for the response headers of a watch. */
const longPollToHeadersMs = 30_000

/** Creates the requester that all APIs of one client share. */
export function createRequester(options: RequesterOptions): Requester {
  let endpoints = options.endpoints
  let first = 0

  const send = async (call: V2Call): Promise<V2Response> => {
    const asked = endpoints
    // As in etcdctl, the order is a fixed rotation, and a failure alone does not change it.
    const order = [...asked.slice(first), ...asked.slice(0, first)]
    const rotation = {
      inOrder: () => order,
      succeeded: (endpoint: string) => {
        if (asked === endpoints && endpoint !== order[0]) first = asked.indexOf(endpoint)
      },
      failed: () => undefined,
    }
    let explained: V2Response | undefined
    const result = await failOver<V2Response, V2Attempt>(
      rotation,
      { isIdempotent: call.isOnce !== true },
      async (endpoint) => {
        const tried = await tryEndpoint(options, asked, endpoint, call)
        if (tried.kind === 'unreachable')
          return { kind: 'failed', failure: tried, mayHaveExecuted: !wasNotSent(tried.error) }
        if (tried.answer.status < 500) return { kind: 'answered', value: tried.answer }
        if (messageIn(tried.answer.text) !== undefined) explained ??= tried.answer
        return { kind: 'failed', failure: serverError(tried.answer), mayHaveExecuted: true }
      },
    )
    if (result.ok) return result.value
    if (explained !== undefined) return explained
    const attempts = result.error.failures
    throw new V2ApiError('kv-client/unavailable', `none of ${asked.length} endpoints answered`, {
      failure: { kind: 'unavailable', attempts },
      hint: `check that the store runs and can be reached: ${asked.join(', ')}`,
      cause: new AggregateError(
        attempts.flatMap((attempt) => (attempt.kind === 'unreachable' ? [attempt.error] : [])),
        '',
      ),
    })
  }

  return {
    endpoints: () => endpoints,
    send,
    getUrl: async (url, signal) => {
      const { origin } = new URL(url)
      return await fetchWhole(options, [], origin, { method: 'GET', target: url.slice(origin.length), signal })
    },
    replaceEndpoints: (replacement) => {
      const isSame = [...replacement].sort().join() === [...endpoints].sort().join()
      if (isSame) return
      endpoints = shuffled(replacement, options.random)
      first = 0
    },
  }
}

type Tried =
  | { readonly kind: 'answered'; readonly answer: V2Response }
  | Extract<V2Attempt, { readonly kind: 'unreachable' }>

const serverError = ({ endpoint, status }: V2Response): V2Attempt => ({ kind: 'server-error', endpoint, status })

async function tryEndpoint(
  options: RequesterOptions,
  endpoints: readonly string[],
  endpoint: string,
  call: V2Call,
): Promise<Tried> {
  try {
    return { kind: 'answered', answer: await fetchWhole(options, endpoints, endpoint, call) }
  } catch (error) {
    if (call.signal?.aborted === true || isClusterError(error, 'http/aborted')) {
      throw new V2ApiError('kv-client/aborted', 'the request was given up', { cause: error })
    }
    if (error instanceof V2ApiError) throw error
    return { kind: 'unreachable', endpoint, error }
  }
}

async function fetchWhole(
  { client, authorization, requestTimeoutMs, onRequest }: RequesterOptions,
  endpoints: readonly string[],
  endpoint: string,
  { method, target, body, isLongPoll = false, signal }: V2Call,
): Promise<V2Response> {
  const response = await fetchWithRedirects(
    {
      client,
      authorization,
      endpoints,
      onRequest: (url) => onRequest({ method, url, body: body?.shown }),
      refuse: notEtcd,
    },
    {
      url: endpoint + target,
      method,
      body: body === undefined ? undefined : { type: contentTypes[body.type], text: body.text },
      timeToHeadersMs: isLongPoll ? Math.max(requestTimeoutMs, longPollToHeadersMs) : requestTimeoutMs,
      idleTimeoutMs: isLongPoll ? Number.POSITIVE_INFINITY : requestTimeoutMs,
      signal,
    },
  )
  const text = await readText(response.body, { sizeBytesMax: answerSizeBytesMax })
  return { endpoint, status: response.status, headers: response.headers, text }
}

const contentTypes = { form: 'application/x-www-form-urlencoded', json: 'application/json' } as const

function shuffled(endpoints: readonly string[], random: Random): readonly string[] {
  const mixed = [...endpoints]
  for (let last = mixed.length - 1; last > 0; last--) {
    const other = Math.floor(random.next() * (last + 1))
    const [left, right] = [mixed[last], mixed[other]]
    if (left !== undefined && right !== undefined) [mixed[last], mixed[other]] = [right, left]
  }
  return mixed
}
