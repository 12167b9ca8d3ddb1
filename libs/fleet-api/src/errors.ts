import { ClusterError, type ClusterErrorOptions, isClusterError } from '@cluster/prelude'

export type FleetApiErrorCode =
  /** The endpoint is not one that can be connected to. */
  | 'fleet-api/invalid-endpoint'
  /** The caller's arguments are invalid; nothing was sent. */
  | 'fleet-api/invalid-request'
  /** Nobody answers at the endpoint. */
  | 'fleet-api/unreachable'
  /** The daemon took longer than the time allowed; a change may or may not have happened. */
  | 'fleet-api/timeout'
  /** The daemon answers, but cannot reach its store, or has not joined the cluster yet (HTTP 503). */
  | 'fleet-api/unavailable'
  /** The daemon understood and said no (HTTP 4xx). */
  | 'fleet-api/refused'
  /** The daemon does not have this route: it is an original fleetd, or the client reads the store directly. */
  | 'fleet-api/unsupported'
  /** The daemon failed (HTTP 5xx other than 503). */
  | 'fleet-api/server-failed'
  /** What came back is not what a fleet daemon says. */
  | 'fleet-api/invalid-answer'
  /** The caller's signal fired. */
  | 'fleet-api/aborted'

/** What the daemon said when it said no. */
export type FailedAnswer = {
  readonly status: number
  /** The body as it came, at most the first 4,096 characters. */
  readonly body: string
  /** `error.message` of the body; `''` where the daemon gives none (it does so for every 500). */
  readonly message: string
  /** What the daemon itself says is wrong beside that; daemons of the original say nothing. */
  readonly reasons?: readonly string[]
}

/** Talking to a fleet daemon failed. `answer` is there when the daemon answered at all. */
export class FleetApiError extends ClusterError<FleetApiErrorCode> {
  override readonly name = 'FleetApiError'
  readonly answer: FailedAnswer | undefined

  constructor(
    code: FleetApiErrorCode,
    message: string,
    { answer, ...options }: ClusterErrorOptions & { readonly answer?: FailedAnswer } = {},
  ) {
    super(code, message, options)
    this.answer = answer
  }
}

/** Whether talking to a fleet daemon failed. Also across two copies of this package. */
export const isFleetApiError = (error: unknown): error is FleetApiError =>
  isClusterError(error) && error.code.startsWith('fleet-api/')
