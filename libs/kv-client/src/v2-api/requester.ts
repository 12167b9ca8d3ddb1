/**
 * One request, over as many endpoints as it takes: the one that answered last is asked first. A failed connection and a
 * status of 500 or above lead to the next endpoint, unless the request might then be carried out twice. When none does
 * better, what the first server has said for itself is the answer: it lives, and knows best why it did not do it.
 */

import { type HttpClient, type HttpHeaders, readText, wasNotSent } from '@cluster/http'
import { isClusterError, type Random } from '@cluster/prelude'
import { failOver } from '../failover.ts'
import { fetchFollowing } from '../fetch-following.ts'
import { answerSizeBytesMax } from '../limits.ts'
import { notEtcd, V2ApiError, type V2Attempt } from './failure.ts'
import { messageIn } from './json.ts'

/** A request as it is about to be sent. Passwords in it are masked; credentials are not part of it. */
export type V2Request = { readonly method: string; readonly url: string; readonly body?: string | undefined }

/** What is asked. */
export type V2Call = {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE'
  /** From the root of the server, escaped, with its query. */
  readonly target: string
  readonly body?: { readonly type: 'form' | 'json'; readonly text: string; readonly shown: string }
  /** Carrying it out twice is not carrying it out once: it is not sent again when it may have arrived. */
  readonly isOnce?: boolean
  /** The head comes at once and the rest when it comes: no limit on the silence. */
  readonly isLongPoll?: boolean
  readonly signal?: AbortSignal | undefined
}

/** A whole answer, and whose it is. From 500 on it has the server's own words in JSON. */
export type V2Answer = {
  readonly endpoint: string
  readonly status: number
  readonly headers: HttpHeaders
  readonly text: string
}

export type Requester = {
  readonly endpoints: () => readonly string[]
  readonly replaceEndpoints: (endpoints: readonly string[]) => void
  /** @throws V2ApiError `kv-client/unavailable`, `kv-client/aborted`, `kv-client/not-etcd` */
  readonly ask: (call: V2Call) => Promise<V2Answer>
  /** Asks one address, whatever the endpoints are. @throws HttpError */
  readonly askAt: (url: string, signal?: AbortSignal) => Promise<V2Answer>
}

export type RequesterOptions = {
  readonly client: HttpClient
  readonly endpoints: readonly string[]
  readonly authorization: string | undefined
  readonly requestTimeoutMs: number
  readonly random: Random
  readonly onRequest: (request: V2Request) => void
}

/** The head of a watch comes at once, but a watch is not given up as quickly as another request. */
const longPollToHeadersMs = 30_000

/** Makes the one place through which all requests of a client go. */
export function createRequester(options: RequesterOptions): Requester {
  let endpoints = options.endpoints
  let first = 0

  const ask = async (call: V2Call): Promise<V2Answer> => {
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
    let explained: V2Answer | undefined
    const result = await failOver<V2Answer, V2Attempt>(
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
    ask,
    askAt: async (url, signal) => {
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
  | { readonly kind: 'answered'; readonly answer: V2Answer }
  | Extract<V2Attempt, { readonly kind: 'unreachable' }>

const serverError = ({ endpoint, status }: V2Answer): V2Attempt => ({ kind: 'server-error', endpoint, status })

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
): Promise<V2Answer> {
  const response = await fetchFollowing(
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
