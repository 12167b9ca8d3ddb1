/**
 * The v2 auth API: enabling authentication, users and roles. Passwords are masked in the request log.
 * @see docs/rules/etcd-v2.md §4.3
 */
import * as v from 'valibot'
import { optionalArray, optionalString, parseBody, plainRefusal } from './json.ts'
import type { V2Signal } from './keys.ts'
import type { Requester, V2Call, V2Response } from './requester.ts'
import { escapePath } from './target.ts'

export type V2User = { readonly name: string; readonly roles: readonly string[] }

/** Key patterns; a trailing `*` matches any suffix. */
export type V2Permissions = { readonly read: readonly string[]; readonly write: readonly string[] }

export type V2Role = { readonly name: string; readonly permissions: V2Permissions }

export type V2Auth = {
  readonly isEnabled: (options?: V2Signal) => Promise<boolean>
  readonly enable: (options?: V2Signal) => Promise<void>
  readonly disable: (options?: V2Signal) => Promise<void>
  readonly users: (options?: V2Signal) => Promise<readonly string[]>
  readonly user: (name: string, options?: V2Signal) => Promise<V2User>
  readonly addUser: (name: string, password: string, options?: V2Signal) => Promise<void>
  readonly removeUser: (name: string, options?: V2Signal) => Promise<void>
  readonly setPassword: (name: string, password: string, options?: V2Signal) => Promise<void>
  readonly grantRoles: (name: string, roles: readonly string[], options?: V2Signal) => Promise<void>
  readonly revokeRoles: (name: string, roles: readonly string[], options?: V2Signal) => Promise<void>
  readonly roles: (options?: V2Signal) => Promise<readonly string[]>
  readonly role: (name: string, options?: V2Signal) => Promise<V2Role>
  readonly addRole: (name: string, options?: V2Signal) => Promise<void>
  readonly removeRole: (name: string, options?: V2Signal) => Promise<void>
  readonly grant: (role: string, permissions: V2Permissions, options?: V2Signal) => Promise<void>
  readonly revoke: (role: string, permissions: V2Permissions, options?: V2Signal) => Promise<void>
}

// Depending on its version, etcd lists users and roles as names or as objects.
const userName = v.union([
  v.string(),
  v.pipe(
    v.object({ user: optionalString }),
    v.transform(({ user }) => user),
  ),
])
const roleName = v.union([
  v.string(),
  v.pipe(
    v.object({ role: optionalString }),
    v.transform(({ role }) => role),
  ),
])
const patterns = optionalArray(v.string())

const statusSchema = v.object({ enabled: v.nullish(v.boolean()) })
const usersSchema = v.object({ users: optionalArray(userName) })
const userSchema = v.object({ user: optionalString, roles: optionalArray(roleName) })
const rolesSchema = v.object({ roles: optionalArray(roleName) })
const roleSchema = v.object({
  role: optionalString,
  permissions: v.nullish(v.object({ kv: v.nullish(v.object({ read: patterns, write: patterns }), {}) }), {}),
})

/** The auth API over a requester. All methods throw `V2ApiError`. */
export function createV2Auth(requester: Requester): V2Auth {
  const ask = async (
    method: V2Call['method'],
    path: string,
    { body, signal }: V2Signal & { readonly body?: object } = {},
  ): Promise<V2Response> => {
    const target = `/v2/auth/${path}`
    const answer = await requester.send({
      method,
      target,
      // These writes are not idempotent: a repeat fails with "already exists" or "granting duplicate".
      isOnce: method !== 'GET',
      signal,
      ...(body === undefined ? {} : { body: jsonOf(body) }),
    })
    if (answer.status !== 200 && answer.status !== 201) throw plainRefusal(answer)
    return answer
  }
  const userPath = (name: string): string => `users/${escapePath(name)}`
  const rolePath = (name: string): string => `roles/${escapePath(name)}`
  return {
    isEnabled: async (options) => parseBody(statusSchema, (await ask('GET', 'enable', options)).text).enabled === true,
    enable: async (options) => void (await ask('PUT', 'enable', options)),
    disable: async (options) => void (await ask('DELETE', 'enable', options)),
    users: async (options) => parseBody(usersSchema, (await ask('GET', 'users', options)).text).users,
    user: async (name, options) => {
      const { user, roles } = parseBody(userSchema, (await ask('GET', userPath(name), options)).text)
      return { name: user, roles }
    },
    addUser: async (name, password, options) =>
      void (await ask('PUT', userPath(name), { ...options, body: { user: name, password } })),
    removeUser: async (name, options) => void (await ask('DELETE', userPath(name), options)),
    setPassword: async (name, password, options) =>
      void (await ask('PUT', userPath(name), { ...options, body: { user: name, password } })),
    grantRoles: async (name, roles, options) =>
      void (await ask('PUT', userPath(name), { ...options, body: { user: name, grant: roles } })),
    revokeRoles: async (name, roles, options) =>
      void (await ask('PUT', userPath(name), { ...options, body: { user: name, revoke: roles } })),
    roles: async (options) => parseBody(rolesSchema, (await ask('GET', 'roles', options)).text).roles,
    role: async (name, options) => {
      const { role, permissions } = parseBody(roleSchema, (await ask('GET', rolePath(name), options)).text)
      return { name: role, permissions: permissions.kv }
    },
    addRole: async (name, options) => void (await ask('PUT', rolePath(name), { ...options, body: { role: name } })),
    removeRole: async (name, options) => void (await ask('DELETE', rolePath(name), options)),
    grant: async (name, kv, options) =>
      void (await ask('PUT', rolePath(name), { ...options, body: { role: name, grant: { kv } } })),
    revoke: async (name, kv, options) =>
      void (await ask('PUT', rolePath(name), { ...options, body: { role: name, revoke: { kv } } })),
  }
}

function jsonOf(body: object) {
  const shown = 'password' in body ? { ...body, password: '[secret]' } : body
  return { type: 'json', text: JSON.stringify(body), shown: JSON.stringify(shown) } as const
}
