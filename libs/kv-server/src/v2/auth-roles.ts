/** `/v2/auth/roles`: list, show, create, change and delete roles (docs/rules/etcd-v2.md §4.3). */
import { hasNoPatterns, type Role, type RoleUpdateError, rootUserName, updateRole } from '@cluster/auth/internal'
import type { ByteString } from '@cluster/prelude'
import { parseRole, renderRole, rolePath } from '../auth/records.ts'
import {
  type AuthApiResponse,
  authErrorResponse,
  authJsonResponse,
  emptyAuthResponse,
  httpErrorResponse,
  internalErrorResponse,
  invalidJsonResponse,
} from './auth-answer.ts'
import { type AuthHandlerDeps, type AuthRequest, type AuthResource, isMalformedQueryString } from './auth-context.ts'

export const roleListResource: AuthResource = { GET: listRoles }
export const roleResource: AuthResource = { GET: showRole, PUT: putRole, DELETE: deleteRole }

async function listRoles({ counted }: AuthHandlerDeps, { query }: AuthRequest): Promise<AuthApiResponse> {
  const names = counted.roleNames()
  if (isMalformedQueryString(query)) return internalErrorResponse
  const roles: ByteString[] = []
  for (const name of names) {
    const role = counted.roleOf(name)
    if (role === undefined) return notFound(name)
    roles.push(renderRole(role))
  }
  return authJsonResponse(200, `{"roles":[${roles.join()}]}`)
}

async function showRole({ counted }: AuthHandlerDeps, { name }: AuthRequest): Promise<AuthApiResponse> {
  const role = counted.roleOf(name)
  return role === undefined ? notFound(name) : authJsonResponse(200, renderRole(role))
}

async function putRole(context: AuthHandlerDeps, { name, body }: AuthRequest): Promise<AuthApiResponse> {
  const role = parseRole(body)
  if (role === undefined) return invalidJsonResponse
  if (role.name !== name) return httpErrorResponse(400, 'Role JSON name does not match the name in the URL')
  // Without patterns to grant or revoke, the request creates the role. Empty `grant` and `revoke` fields are stored as
  // sent.
  if (hasNoPatterns(role.grant) && hasNoPatterns(role.revoke)) return createRole(context, role)
  if (!hasNoPatterns(role.permissions))
    return httpErrorResponse(400, 'Role JSON contains both permissions and grant/revoke')
  return changeRole(context, role)
}

async function createRole(context: AuthHandlerDeps, role: Role): Promise<AuthApiResponse> {
  if (role.name === rootUserName) return isRootRole
  const outcome = await context.create(rolePath(role.name), renderRole(role))
  if (outcome.kind !== 'refused') return authJsonResponse(201, renderRole(role))
  return outcome.code === 105 ? authErrorResponse(409, `Role ${role.name} already exists.`) : internalErrorResponse
}

async function changeRole(context: AuthHandlerDeps, change: Role): Promise<AuthApiResponse> {
  const { name } = change
  if (name === rootUserName) return isRootRole
  const role = await context.readRole(name)
  if (role === undefined) return notFound(name)
  const updated = updateRole(role, change)
  if (!updated.ok) return refuseChange(updated.error)
  const outcome = await context.update(rolePath(name), renderRole(updated.value))
  return outcome.kind !== 'refused' ? authJsonResponse(200, renderRole(updated.value)) : notFound(name)
}

function refuseChange(refusal: RoleUpdateError): AuthApiResponse {
  switch (refusal.kind) {
    case 'already-granted':
      return authErrorResponse(409, `Granting duplicate ${refusal.access} permission ${refusal.pattern}`)
    case 'nothing-changes':
      return authErrorResponse(400, 'Role not updated. Use grant/revoke to update the role.')
    default:
      return refusal satisfies never
  }
}

async function deleteRole(context: AuthHandlerDeps, { name }: AuthRequest): Promise<AuthApiResponse> {
  if (name === rootUserName) return isRootRole
  const outcome = await context.delete(rolePath(name))
  return outcome.kind !== 'refused' ? emptyAuthResponse : authErrorResponse(404, `Role ${name} doesn't exist.`)
}

const isRootRole = authErrorResponse(403, `Cannot modify role ${rootUserName}: is root role.`)
const notFound = (name: ByteString): AuthApiResponse => authErrorResponse(404, `Role ${name} does not exist.`)
