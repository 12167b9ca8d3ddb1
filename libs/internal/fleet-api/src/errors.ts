import { ClusterError, type ClusterErrorOptions, isClusterError } from '@cluster/prelude'
import type { FleetRefusal } from './refusal.ts'

/** The codes of `FleetApiError`. `isTransientError` tells whether a retry can help. */
export type FleetApiErrorCode =
  /** The endpoint is malformed, or has an unsupported scheme. */
  | 'fleet-api/invalid-endpoint'
  /** The caller's arguments are invalid; nothing was sent. */
  | 'fleet-api/invalid-request'
  /** The connection to the endpoint failed. */
  | 'fleet-api/unreachable'
  /** The daemon took longer than the time allowed; a change may or may not have happened. */
  | 'fleet-api/timeout'
  /** The daemon answers, but cannot reach its store, or has not joined the cluster yet (HTTP 503). */
  | 'fleet-api/unavailable'
  /** The daemon rejected the request (HTTP 4xx). */
  | 'fleet-api/refused'
  /** The daemon does not have this route, or is the fleetd of CoreOS; or the client reads the store directly. */
  | 'fleet-api/unsupported'
  /** The daemon failed (HTTP 5xx other than 503). */
  | 'fleet-api/server-failed'
  /** The response is not a valid reply of a fleet daemon. */
  | 'fleet-api/invalid-answer'
  /** The cluster no longer accepts the token of a session: the user has logged out, or was removed. */
  | 'fleet-api/session-ended'
  /** The servers have certificates from a CA that the session, or the login token, does not name. */
  | 'fleet-api/unknown-authority'
  /** The caller's signal cancelled a request to the daemon. A change may or may not have happened. */
  | 'fleet-api/aborted'
  /** The command of `exec` could not start, or was ended before its exit. */
  | 'fleet-api/exec-failed'

/** The daemon's error response. */
export type FleetErrorResponse = {
  readonly status: number
  /** The raw body, cut to 4,096 characters. */
  readonly body: string
  /** `error.message` of the body; `''` where the daemon gives none (it does so for every 500). */
  readonly message: string
  /** The refusals that `message` renders. Absent in the replies of fleet's original routes, and in other errors. */
  readonly refusals?: readonly FleetRefusal[] | undefined
  /** The daemon's diagnosis, from its `Warning` headers. */
  readonly reasons?: readonly string[]
  /** The code of that diagnosis, such as `kv/timeout`. */
  readonly code?: string | undefined
}

/** A request to a fleet daemon failed. `answer` is set if the daemon sent an error response. */
export class FleetApiError extends ClusterError<FleetApiErrorCode> {
  override readonly name = 'FleetApiError'
  readonly answer: FleetErrorResponse | undefined

  constructor(
    code: FleetApiErrorCode,
    message: string,
    { answer, ...options }: ClusterErrorOptions & { readonly answer?: FleetErrorResponse } = {},
  ) {
    super(code, message, options)
    this.answer = answer
  }
}

/** Whether the request may succeed if it is repeated, as while fleetd restarts or its store elects a leader. */
export const isTransientError = (error: unknown): error is FleetApiError =>
  isClusterError(error) && /^fleet-api\/(unreachable|timeout|unavailable|server-failed)$/.test(error.code)

/** Whether the error is a `FleetApiError`. It checks the code, so it also works across two copies of this package. */
export const isFleetApiError = (error: unknown): error is FleetApiError =>
  isClusterError(error) && error.code.startsWith('fleet-api/')

/** The hint for a response that no fleetd would send. */
export const wrongServerHint = (endpoint: string): string =>
  wrongPortHint(endpoint) ?? `check that ${endpoint} is a fleetd`

/** The hint for an endpoint of the store. Before fleet 1.0, fleetctl talked to the store by default. */
export const storeEndpointHint = (endpoint: string): string =>
  `${endpoint} looks like the store, not fleetd: add --driver=etcd, or use "fleetctl login"`

/** The hint for an endpoint with a well-known port that does not serve the API in this way. */
export function wrongPortHint(endpoint: string): string | undefined {
  if (/:(2379|4001)(\/|$)/.test(endpoint)) return storeEndpointHint(endpoint)
  return /^http:.*:2381(\/|$)/.test(endpoint) ? 'port 2381 needs https:// and a token: use "fleetctl login"' : undefined
}
