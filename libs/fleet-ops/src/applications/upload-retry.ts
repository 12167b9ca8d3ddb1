/** When the upload of a revision's files is retried. Uploads are idempotent, and take effect only with the commit. */
import { isFleetApiError, isTransientError } from '@cluster/fleet-api/browser'

/** The requests in a row that may fail, and the pause after each. */
export const uploadRetry = { failuresMax: 5, pauseMs: 2000 } as const

/** 408: the body was too large for the line. 507: the disk is full. */
export function isRetryableUploadError(error: unknown): boolean {
  const status = isFleetApiError(error) ? error.answer?.status : undefined
  return status === 408 || (status !== 507 && isTransientError(error))
}
