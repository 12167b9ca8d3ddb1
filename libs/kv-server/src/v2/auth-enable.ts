/** `/v2/auth/enable`: shows whether auth is on, and switches it (docs/rules/etcd-v2.md §4.3). */
import { defaultGuestRole, guestRoleName, rootUserName } from '@cluster/auth'
import { authEnabledKey, renderRole, rolePath, userPath } from '../auth/records.ts'
import {
  type AuthApiResponse,
  authErrorResponse,
  authJsonResponse,
  emptyAuthResponse,
  internalErrorResponse,
} from './auth-answer.ts'
import {
  type AuthContext,
  type AuthRequest,
  awaitLinearizableRead,
  createAuthRecord,
  updateAuthRecord,
} from './auth-context.ts'

/** Serves `/v2/auth/enable`: GET shows whether auth is enabled, PUT enables it, and DELETE disables it. */
export async function serveEnable(context: AuthContext, { method }: AuthRequest): Promise<AuthApiResponse> {
  // etcd reads the flag for every method, and once more for a change. The same reads are counted here, so that the
  // stats match.
  const { isEnabled } = context.counted
  switch (method) {
    case 'GET':
      return authJsonResponse(200, `{"enabled":${isEnabled}}`)
    case 'PUT':
      return enable(context)
    default:
      return disable(context)
  }
}

async function enable(context: AuthContext): Promise<AuthApiResponse> {
  if (context.counted.isEnabled) return authErrorResponse(409, 'already enabled')
  await awaitLinearizableRead(context, userPath(rootUserName))
  if (context.records.userOf(rootUserName) === undefined) {
    return authErrorResponse(409, 'No root user available, please create one')
  }
  await awaitLinearizableRead(context, rolePath(guestRoleName))
  if (context.records.roleOf(guestRoleName) === undefined) {
    const made = await createAuthRecord(context, rolePath(guestRoleName), renderRole(defaultGuestRole))
    if (made.kind === 'refused') return authErrorResponse(409, `Role ${guestRoleName} already exists.`)
  }
  const outcome = await updateAuthRecord(context, authEnabledKey, 'true')
  return outcome.kind !== 'refused' ? emptyAuthResponse : internalErrorResponse
}

async function disable(context: AuthContext): Promise<AuthApiResponse> {
  if (!context.counted.isEnabled) return authErrorResponse(409, 'already disabled')
  const outcome = await updateAuthRecord(context, authEnabledKey, 'false')
  return outcome.kind !== 'refused' ? emptyAuthResponse : internalErrorResponse
}
