import { ClusterError, createArgumentChecker, isClusterError } from '@cluster/prelude'

/** The code of `AuthError`. */
export type AuthErrorCode =
  /** An argument of a check of access is missing, unknown or has the wrong type; the message names it. */
  'auth/invalid-argument'

/** A mistake of the calling program. A denied access is a result, not an error. */
export class AuthError extends ClusterError<AuthErrorCode> {
  override readonly name = 'AuthError'
}

/** Whether `error` is an `AuthError`. */
export const isAuthError = (error: unknown): error is AuthError =>
  isClusterError(error) && error.code.startsWith('auth/')

export const validate = createArgumentChecker((message) => new AuthError('auth/invalid-argument', message))
