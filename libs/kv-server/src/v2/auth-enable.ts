/** `/v2/auth/enable`: shows whether auth is on, and switches it (docs/rules/etcd-v2.md §4.3). */
import { defaultGuestRole, guestRoleName, rootUserName } from '@cluster/auth/internal'
import { authEnabledKey, renderRole, rolePath } from '../auth/records.ts'
import {
  type AuthApiResponse,
  authErrorResponse,
  authJsonResponse,
  emptyAuthResponse,
  internalErrorResponse,
} from './auth-answer.ts'
import type { AuthHandlerDeps, AuthResource } from './auth-context.ts'

/** GET shows whether auth is enabled, PUT enables it, and DELETE disables it. */
export const authEnableResource: AuthResource = {
  GET: async ({ counted }) => authJsonResponse(200, `{"enabled":${counted.isEnabled}}`),
  PUT: enable,
  DELETE: disable,
}

/** etcd reads the flag twice before a change. The same reads are counted here, so that the stats match. */
function isEnabledBeforeChange({ counted }: AuthHandlerDeps): boolean {
  void counted.isEnabled
  return counted.isEnabled
}

async function enable(context: AuthHandlerDeps): Promise<AuthApiResponse> {
  if (isEnabledBeforeChange(context)) return authErrorResponse(409, 'already enabled')
  if ((await context.readUser(rootUserName)) === undefined) {
    return authErrorResponse(409, 'No root user available, please create one')
  }
  if ((await context.readRole(guestRoleName)) === undefined) {
    const made = await context.create(rolePath(guestRoleName), renderRole(defaultGuestRole))
    if (made.kind === 'refused') return authErrorResponse(409, `Role ${guestRoleName} already exists.`)
  }
  const outcome = await context.update(authEnabledKey, 'true')
  return outcome.kind !== 'refused' ? emptyAuthResponse : internalErrorResponse
}

async function disable(context: AuthHandlerDeps): Promise<AuthApiResponse> {
  if (!isEnabledBeforeChange(context)) return authErrorResponse(409, 'already disabled')
  const outcome = await context.update(authEnabledKey, 'false')
  return outcome.kind !== 'refused' ? emptyAuthResponse : internalErrorResponse
}
