/**
 * Orders the endpoints for failover. The last one that answered comes first. A failed endpoint moves to the end for a
 * backoff period, but is never left out.
 */
import { type Clock, jitteredBackoffMs, type Random } from '@cluster/prelude'
import { KvClientError } from './errors.ts'

/** The origin of a server: `http://10.0.0.1:2379`, without a trailing slash. */
export type Endpoint = string

export type Endpoints = {
  readonly all: readonly Endpoint[]
  /** Replaces the list of endpoints. */
  readonly replace: (endpoints: readonly Endpoint[]) => void
  /** All endpoints, in the order in which to try them. */
  readonly inOrder: () => readonly Endpoint[]
  readonly succeeded: (endpoint: Endpoint) => void
  readonly failed: (endpoint: Endpoint) => void
  /** The monotonic time of the endpoint's last successful response. */
  readonly answeredAtMs: (endpoint: Endpoint) => number
}

const backoffInitialMs = 200
const backoffMaxMs = 10_000

/**
 * Tracks the health of the endpoints. The first one is chosen at random, to spread clients over the members.
 * @throws KvClientError `kv-client/invalid-endpoint`
 */
export function createEndpoints(urls: readonly string[], clock: Clock, random: Random): Endpoints {
  let all = [...new Set(urls.map(parseEndpoint))]
  if (all.length === 0) {
    throw new KvClientError('kv-client/invalid-endpoint', 'no endpoint of the store was given', { hint: endpointHint })
  }
  const resting = new Map<Endpoint, { readonly failures: number; readonly untilMs: number }>()
  const answered = new Map<Endpoint, number>()
  const first = Math.floor(random.next() * all.length)
  let preferred = all[first]

  return {
    get all() {
      return all
    },
    replace: (next) => {
      all = [...new Set(next)]
    },
    inOrder: () => {
      const nowMs = clock.monotonicMs()
      const turned = [...all.slice(first), ...all.slice(0, first)]
      const restOf = (endpoint: Endpoint): number => Math.max(0, (resting.get(endpoint)?.untilMs ?? 0) - nowMs)
      const rank = (endpoint: Endpoint): number => (endpoint === preferred ? 0 : 1)
      return turned.sort((left, right) => restOf(left) - restOf(right) || rank(left) - rank(right))
    },
    succeeded: (endpoint) => {
      resting.delete(endpoint)
      answered.set(endpoint, clock.monotonicMs())
      preferred = endpoint
    },
    answeredAtMs: (endpoint) => answered.get(endpoint) ?? Number.NEGATIVE_INFINITY,
    failed: (endpoint) => {
      const failures = (resting.get(endpoint)?.failures ?? 0) + 1
      const restMs = jitteredBackoffMs({ initialMs: backoffInitialMs, maxMs: backoffMaxMs }, failures - 1, random)
      resting.set(endpoint, { failures, untilMs: clock.monotonicMs() + restMs })
    },
  }
}

const endpointHint = 'expected http://HOST:PORT or https://HOST:PORT, such as http://127.0.0.1:2379'

function parseEndpoint(text: string): Endpoint {
  const invalid = (why: string): KvClientError =>
    new KvClientError('kv-client/invalid-endpoint', `the endpoint ${JSON.stringify(text)} ${why}`, {
      hint: endpointHint,
    })
  if (!URL.canParse(text)) throw invalid('is not a URL')
  const url = new URL(text)
  if (url.protocol !== 'http:' && url.protocol !== 'https:') throw invalid('is neither http nor https')
  // This error does not quote the URL, because it contains a password.
  if (url.username !== '' || url.password !== '') {
    throw new KvClientError(
      'kv-client/invalid-endpoint',
      `the endpoint at ${url.host} contains a user name or password`,
      {
        hint: 'give user name and password on their own',
      },
    )
  }
  if (url.pathname !== '/' || url.search !== '' || url.hash !== '') throw invalid('has more than host and port')
  return url.origin
}
