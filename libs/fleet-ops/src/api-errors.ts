/** Turns the errors of the API's client into `FleetOpsError`, so that a program has one class to catch. */

import { type FleetApiErrorCode, isFleetApiError } from '@cluster/fleet-api'
import { type ErrorDetails, FleetOpsError, type FleetOpsErrorCode, refusedError } from './errors.ts'

const codes: Readonly<Record<FleetApiErrorCode, FleetOpsErrorCode>> = {
  'fleet-api/invalid-endpoint': 'fleet-ops/invalid-settings',
  'fleet-api/invalid-request': 'fleet-ops/invalid-argument',
  'fleet-api/unreachable': 'fleet-ops/unavailable',
  'fleet-api/timeout': 'fleet-ops/unavailable',
  'fleet-api/unavailable': 'fleet-ops/unavailable',
  'fleet-api/server-failed': 'fleet-ops/unavailable',
  'fleet-api/refused': 'fleet-ops/refused',
  'fleet-api/exec-failed': 'fleet-ops/refused',
  'fleet-api/unsupported': 'fleet-ops/unsupported',
  'fleet-api/invalid-answer': 'fleet-ops/unsupported',
  'fleet-api/session-ended': 'fleet-ops/unauthorized',
  'fleet-api/unknown-authority': 'fleet-ops/unauthorized',
  'fleet-api/aborted': 'fleet-ops/aborted',
}

/** The HTTP statuses that say more than `fleet-api/refused`. */
const refusalCodes: Readonly<Record<number, FleetOpsErrorCode>> = {
  400: 'fleet-ops/invalid-argument',
  401: 'fleet-ops/unauthorized',
  403: 'fleet-ops/unauthorized',
  404: 'fleet-ops/not-found',
}

/** The `FleetOpsError` for an error of the client, or for the reason of `signal`. Any other error is returned as it is. */
export function toOpsError(error: unknown, signal?: AbortSignal, details?: ErrorDetails): unknown {
  if (signal?.aborted && error === signal.reason) {
    const hint = 'changes that were already sent stay in effect'
    return new FleetOpsError('fleet-ops/aborted', 'the call was aborted', { ...details, hint, cause: error })
  }
  if (!isFleetApiError(error)) return error
  const { status = 0, refusals = [] } = error.answer ?? {}
  const code = (error.code === 'fleet-api/refused' ? refusalCodes[status] : undefined) ?? codes[error.code]
  if (code === 'fleet-ops/refused' && refusals.length > 0) return refusedError(refusals, error)
  return new FleetOpsError(code, error.message, { ...details, hint: error.hint, refusals, cause: error })
}
