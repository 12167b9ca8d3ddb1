/** `/v2/auth/users`: list, show, create, change and delete users (docs/rules/etcd-v2.md §4.3). */
import { type Role, rootUserName, type UserUpdateError, updateUser, withRootRole } from '@cluster/auth/internal'
import type { ByteString } from '@cluster/prelude'
import {
  encodeUser,
  parseUserFields,
  renderUser,
  renderUserWithRoles,
  type UserFields,
  userPath,
} from '../auth/records.ts'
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

export const userListResource: AuthResource = { GET: listUsers }
export const userResource: AuthResource = { GET: showUser, PUT: putUser, DELETE: deleteUser }

/** Lists all users with their roles. A role that a user names but that does not exist is left out. */
async function listUsers({ counted }: AuthHandlerDeps, { query }: AuthRequest): Promise<AuthApiResponse> {
  const names = counted.userNames()
  if (isMalformedQueryString(query)) return internalErrorResponse
  const users: ByteString[] = []
  for (const name of names) {
    const user = counted.userOf(name)
    if (user === undefined) return notFound(name)
    const roles = (user.roles ?? []).flatMap((role) => counted.roleOf(role) ?? [])
    users.push(renderUserWithRoles(user.name, roles))
  }
  return authJsonResponse(200, `{"users":${users.length === 0 ? 'null' : `[${users.join()}]`}}`)
}

/** Shows one user with its roles. Responds with 404 if one of those roles does not exist. */
async function showUser({ counted }: AuthHandlerDeps, { name, query }: AuthRequest): Promise<AuthApiResponse> {
  const user = counted.userOf(name)
  if (user === undefined) return notFound(name)
  if (isMalformedQueryString(query)) return internalErrorResponse
  const roles: Role[] = []
  for (const roleName of user.roles ?? []) {
    const role = counted.roleOf(roleName)
    if (role === undefined) return authErrorResponse(404, `Role ${roleName} does not exist.`)
    roles.push(role)
  }
  return authJsonResponse(200, renderUserWithRoles(user.name, roles))
}

async function putUser(context: AuthHandlerDeps, { name, body }: AuthRequest): Promise<AuthApiResponse> {
  const fields = parseUserFields(body)
  if (fields === undefined) return invalidJsonResponse
  if (fields.user !== name) return httpErrorResponse(400, 'User JSON name does not match the name in the URL')
  const hasRoles = (fields.roles?.length ?? 0) > 0
  if (fields.grant.length > 0 || fields.revoke.length > 0) {
    if (hasRoles) return httpErrorResponse(400, 'User JSON contains both roles and grant/revoke')
    return changeUser(context, fields)
  }
  // A request with `roles` always creates the user, and is answered with 200:
  // tools/vectors/sets/etcd-v2/auth-users.json
  if (hasRoles) return createUser(context, fields, 200)
  const existing = await context.readUser(name)
  return existing === undefined ? createUser(context, fields, 201) : changeUser(context, fields)
}

async function createUser(context: AuthHandlerDeps, fields: UserFields, status: number): Promise<AuthApiResponse> {
  const { user: name, password } = fields
  if (password === '') return authErrorResponse(400, `Cannot create user ${name} with an empty password`)
  const passwordHash = await context.hasher.hash(password)
  const user = withRootRole({ name, passwordHash, roles: fields.roles })
  const outcome = await context.create(userPath(name), encodeUser(user))
  if (outcome.kind !== 'refused') return authJsonResponse(status, renderUser(user))
  return outcome.code === 105 ? authErrorResponse(409, `User ${name} already exists.`) : internalErrorResponse
}

async function changeUser(context: AuthHandlerDeps, fields: UserFields): Promise<AuthApiResponse> {
  const { user: name, password, grant, revoke } = fields
  const user = await context.readUser(name)
  if (user === undefined) return notFound(name)
  const change = { grant, revoke, ...(password === '' ? {} : { passwordHash: await context.hasher.hash(password) }) }
  const updated = updateUser(user, change)
  if (!updated.ok) return refuseChange(name, updated.error)
  const outcome = await context.update(userPath(name), encodeUser(updated.value))
  return outcome.kind !== 'refused' ? authJsonResponse(200, renderUser(updated.value)) : notFound(name)
}

/** Sets root's password at start, to recover from a lost one. Returns false if the user root does not exist. */
export async function resetRootPassword(context: AuthHandlerDeps, password: ByteString): Promise<boolean> {
  const { status } = await changeUser(context, { user: rootUserName, password, roles: null, grant: [], revoke: [] })
  return status === 200
}

function refuseChange(name: ByteString, refusal: UserUpdateError): AuthApiResponse {
  switch (refusal.kind) {
    case 'already-granted':
      return authErrorResponse(409, `Granting duplicate role ${refusal.role} for user ${name}`)
    case 'not-granted':
      return authErrorResponse(409, `Revoking ungranted role ${refusal.role} for user ${name}`)
    case 'nothing-changes':
      return authErrorResponse(400, 'User not updated. Use grant/revoke/password to update the user.')
    default:
      return refusal satisfies never
  }
}

async function deleteUser(context: AuthHandlerDeps, { name }: AuthRequest): Promise<AuthApiResponse> {
  if (context.counted.isEnabled && name === rootUserName) {
    return authErrorResponse(403, 'Cannot delete root user while auth is enabled.')
  }
  const outcome = await context.delete(userPath(name))
  // Unlike the message for a read, this one has no full stop: tools/vectors/sets/etcd-v2/auth-users.json
  return outcome.kind !== 'refused' ? emptyAuthResponse : authErrorResponse(404, `User ${name} does not exist`)
}

const notFound = (name: ByteString): AuthApiResponse => authErrorResponse(404, `User ${name} does not exist.`)
