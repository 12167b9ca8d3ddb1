/**
 * The authorization rules of etcd's v2 API. The role `root` may do everything, the role `guest` applies to requests
 * without credentials, and other roles list key patterns. See docs/rules/etcd-v2.md §4.2.
 */
import type { AuthorizationRules, Principal } from './decide.ts'
import { findPermittingPattern, type KeyAccess } from './permission.ts'
import type { Role } from './role.ts'
import type { User } from './user.ts'

/** The access that a request needs. A POST counts as a write to the directory that it names. */
export type EtcdV2Access =
  | ({ readonly kind: 'key' } & KeyAccess)
  /** An operation that requires the role `root`. */
  | { readonly kind: 'root' }

/** The name of the user that cannot be deleted while auth is enabled, and of the role that this user always has. */
export const rootUserName = 'root'

/** The name of the role that applies to requests without credentials. */
export const guestRoleName = 'guest'

/** The role root: built in, never stored, cannot be changed. */
export const rootRole: Role = { name: rootUserName, permissions: { read: ['/*'], write: ['/*'] } }

/** The `guest` role that is created when auth is enabled and none exists. It may read and write every key. */
export const defaultGuestRole: Role = { name: guestRoleName, permissions: { read: ['/*'], write: ['/*'] } }

/** Appends the role `root` to the user `root` if it is missing, as etcd does when it reads a user. */
export function withRootRole(user: User): User {
  if (user.name !== rootUserName || user.roles?.includes(rootUserName)) return user
  return { ...user, roles: [...(user.roles ?? []), rootUserName] }
}

/** The principal of a user whose password has been verified. */
export const userToPrincipal = (user: User): Principal => ({ kind: 'user', name: user.name, roles: user.roles ?? [] })

/**
 * Creates the rules for a set of stored roles.
 *
 * @param roleOf looks up a role; a missing role is skipped. It is called lazily in the order of the user's roles, and
 *   never for `root`
 */
export function etcdV2Rules(roleOf: (name: string) => Role | undefined): AuthorizationRules<EtcdV2Access> {
  return {
    roleAllows: (roleName, access) => {
      if (roleName === rootUserName) return 'the role root may do everything'
      return access.kind === 'root' ? undefined : roleRule(roleOf(roleName), access)
    },
    guestAllows: (access) => {
      if (access.kind === 'root') return undefined
      // As in etcd, a guest's recursive read is checked like a plain read (tools/vectors/sets/etcd-v2/auth-star.json).
      // Unlike in etcd, a guest's recursive write is checked as recursive: permission for one key must not allow
      // deleting a tree.
      return roleRule(roleOf(guestRoleName), { ...access, isRecursive: access.isRecursive && access.isWrite })
    },
  }
}

function roleRule(role: Role | undefined, access: KeyAccess): string | undefined {
  if (role === undefined) return undefined
  // etcd treats any stored role whose name field is `root` as the root role, whichever key it is stored under.
  if (role.name === rootUserName) return 'the role root may do everything'
  const pattern = findPermittingPattern(role.permissions, access)
  if (pattern === undefined) return undefined
  return `role ${role.name} may ${access.isWrite ? 'write' : 'read'} ${pattern}`
}
