/** gRPC status codes as error codes. */
import { ClusterError, type ClusterErrorOptions } from '@cluster/prelude'

/** Indexed by gRPC status number. @see https://grpc.io/docs/guides/status-codes */
const statuses = [
  'ok',
  'cancelled',
  'unknown',
  'invalid-argument',
  'deadline-exceeded',
  'not-found',
  'already-exists',
  'permission-denied',
  'resource-exhausted',
  'failed-precondition',
  'aborted',
  'out-of-range',
  'unimplemented',
  'internal',
  'unavailable',
  'data-loss',
  'unauthenticated',
] as const

type Failure = Exclude<(typeof statuses)[number], 'ok'>

/** The codes of `GrpcError`: gRPC's status codes in kebab case. */
export type GrpcErrorCode =
  /** The caller cancelled the call, usually by its signal. */
  | 'grpc/cancelled'
  /** The call failed for a reason that has no other status, or with a status that gRPC does not define. */
  | 'grpc/unknown'
  /** The request is invalid, whatever the state of the server. */
  | 'grpc/invalid-argument'
  /** The deadline passed before the response arrived. The call may have taken effect. */
  | 'grpc/deadline-exceeded'
  /** The request names something that does not exist, such as a lease. */
  | 'grpc/not-found'
  /** The request would create something that exists already. */
  | 'grpc/already-exists'
  /** The caller has no right to make this call. */
  | 'grpc/permission-denied'
  /** A quota or a limit is exceeded, such as the size of a message or of the store. */
  | 'grpc/resource-exhausted'
  /** The state of the server does not allow the call. A retry fails until that state changes. */
  | 'grpc/failed-precondition'
  /** The server gave up the call because of a conflict with another one. */
  | 'grpc/aborted'
  /** An argument is outside the valid range, such as a compacted or a future revision. */
  | 'grpc/out-of-range'
  /** The server does not have this method. */
  | 'grpc/unimplemented'
  /** The server has failed, or one side has violated the protocol. */
  | 'grpc/internal'
  /** The server cannot be reached, or cannot serve now. `mayHaveArrived` tells whether a retry is safe. */
  | 'grpc/unavailable'
  /** The server has found its data lost or corrupt. */
  | 'grpc/data-loss'
  /** The call has no valid credentials. */
  | 'grpc/unauthenticated'

export type GrpcErrorOptions = ClusterErrorOptions & {
  /** The server's `grpc-message`. etcd distinguishes some errors only by this text. */
  readonly details?: string | undefined
  /** Whether the server may have received the call. Default `true`. */
  readonly mayHaveArrived?: boolean | undefined
}

/** A failed gRPC call. Recognise it by its code. */
export class GrpcError extends ClusterError<GrpcErrorCode> {
  override readonly name = 'GrpcError'
  readonly details: string
  /** `false` if the call certainly never reached the server, so that a retry elsewhere is safe. */
  readonly mayHaveArrived: boolean

  constructor(code: GrpcErrorCode, message: string, options: GrpcErrorOptions = {}) {
    super(code, message, options)
    this.details = options.details ?? ''
    this.mayHaveArrived = options.mayHaveArrived ?? true
  }
}

/** The error code of a gRPC status number: `undefined` for OK, `grpc/unknown` for an unknown number. */
export function grpcStatusToErrorCode(status: number): GrpcErrorCode | undefined {
  const name = statuses[status] ?? 'unknown'
  return name === 'ok' ? undefined : `grpc/${name}`
}

/** The status number and the message that a server sends for a handler's error. Only a `GrpcError` is disclosed. */
export function statusOf(error: unknown): { readonly status: number; readonly message: string } {
  const { code, details, message } =
    error instanceof GrpcError ? error : new GrpcError('grpc/internal', 'internal error')
  return { status: statuses.findIndex((name) => code === `grpc/${name}`), message: details || message }
}

/** The error code of an HTTP status from a proxy or from a server that does not speak gRPC. */
export const httpStatusToErrorCode = (status: number): GrpcErrorCode =>
  [429, 502, 503, 504].includes(status) ? 'grpc/unavailable' : `grpc/${failuresByHttpStatus[status] ?? 'unknown'}`

const failuresByHttpStatus: Readonly<Record<number, Failure>> = {
  400: 'internal',
  401: 'unauthenticated',
  403: 'permission-denied',
  404: 'unimplemented',
}
