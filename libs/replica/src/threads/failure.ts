/** Errors as plain values to send to another thread. Sending an error itself would lose its code, hint and cause. */
import { isClusterError } from '@cluster/prelude'

/** The message that a worker posts when it fails. */
export type WorkerFailure = ReturnType<typeof serializeWorkerError>

/** Converts an error to a plain object that a worker can send with `postMessage`. */
export function serializeWorkerError(error: unknown) {
  const cause = error instanceof Error && error.cause instanceof Error ? error.cause.message : undefined
  if (isClusterError(error)) {
    return { type: 'failed', code: error.code, message: error.message, hint: error.hint, cause } as const
  }
  const message = error instanceof Error ? (error.stack ?? error.message) : String(error)
  return { type: 'failed', code: undefined, message, hint: undefined, cause } as const
}
