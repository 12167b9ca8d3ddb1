/** Users, roles and the auth flag in the store, below `/2`, in etcd's form (docs/rules/etcd-v2.md §4.1). */
import {
  type KeyPatterns,
  noPermissions,
  type Permissions,
  type Role,
  rootRole,
  rootUserName,
  type User,
  withRootRole,
} from '@cluster/auth/internal'
import {
  escapeGoJson,
  type FieldReader,
  type GoJson,
  parseFirstGoJson,
  parseGoJson,
  stringFieldReader,
  stringSliceFieldReader,
  unmarshalGoStruct,
} from '@cluster/go-text'
import type { Store, StorePath } from '@cluster/kv-store'
import type { ByteString } from '@cluster/prelude'

export const authRootKey = '/2'
export const authEnabledKey = '/2/enabled'
export const usersPath = '/2/users'
export const rolesPath = '/2/roles'
export const userPath = (name: ByteString): StorePath => `${usersPath}/${name}`
export const rolePath = (name: ByteString): StorePath => `${rolesPath}/${name}`

export interface AuthRecords {
  /** The auth flag as of the last applied entry. */
  readonly isEnabled: boolean
  /** A user, undefined when there is none. The user root always has the role root. */
  userOf(name: ByteString): User | undefined
  /** A role, undefined when there is none. The role root is built in. */
  roleOf(name: ByteString): Role | undefined
  /** Names of users in byte order, without those that begin with `_`. */
  userNames(): readonly ByteString[]
  /** Names of roles in byte order, root included, without those that begin with `_`. */
  roleNames(): readonly ByteString[]
}

/** How many users, and how many roles, are kept decoded. */
const cachedMax = 4096

/** Reads the auth records of a store. Decoded records are cached until the stored value changes. */
export function createAuthRecords(store: Store): AuthRecords {
  const users = createCache(store, userPath, decodeUser)
  const roles = createCache(store, rolePath, decodeRole)
  return {
    get isEnabled() {
      return store.valueOf(authEnabledKey) === 'true'
    },
    userOf: (name) => (isPathElement(name) ? users(name) : undefined),
    roleOf: (name) => (name === rootUserName ? rootRole : isPathElement(name) ? roles(name) : undefined),
    userNames: () => visible(store.childrenOf(usersPath)),
    roleNames: () => [...visible(store.childrenOf(rolesPath)), rootUserName].sort(),
  }
}

/** Wraps the auth records so that each read counts in `/v2/stats/store`, as in etcd (docs/rules/etcd-v2.md §3.2). */
export function countAuthReadsInStats(records: AuthRecords, store: Store): AuthRecords {
  const counted = <Value>(value: Value | undefined): Value | undefined => {
    store.countRead(value !== undefined)
    return value
  }
  return {
    get isEnabled() {
      return counted(store.valueOf(authEnabledKey)) === 'true'
    },
    userOf: (name) => counted(records.userOf(name)),
    roleOf: (name) => (name === rootUserName ? rootRole : counted(records.roleOf(name))),
    userNames: () => {
      counted(store.childrenOf(usersPath))
      return records.userNames()
    },
    roleNames: () => {
      counted(store.childrenOf(rolesPath))
      return records.roleNames()
    },
  }
}

function createCache<Value>(
  store: Store,
  pathOf: (name: ByteString) => StorePath,
  decode: (json: ByteString) => Value | undefined,
): (name: ByteString) => Value | undefined {
  type Cached = { readonly json: ByteString; readonly value: Value | undefined }
  const cache = new Map<ByteString, Cached>()
  return (name) => {
    const cached = cache.get(name)
    const json = store.valueOf(pathOf(name))
    if (json === undefined) {
      cache.delete(name)
      return undefined
    }
    if (cached?.json === json) return cached.value
    const value = decode(json)
    // Evicts the oldest cached record.
    if (cached === undefined && cache.size >= cachedMax)
      for (const [oldest] of [...cache].slice(0, 1)) cache.delete(oldest)
    cache.set(name, { json, value })
    return value
  }
}

/** Whether a name is one path segment. The API cannot have stored a record under any other name. */
const isPathElement = (name: ByteString): boolean => name !== '' && name !== '.' && name !== '..' && !name.includes('/')

const visible = (names: readonly ByteString[] | undefined): readonly ByteString[] =>
  (names ?? []).filter((name) => !name.startsWith('_')).sort()

/** The fields of a user in a request or a stored record. */
export type UserFields = {
  readonly user: ByteString
  readonly password: ByteString
  readonly roles: readonly ByteString[] | null
  readonly grant: readonly ByteString[]
  readonly revoke: readonly ByteString[]
}

/** Parses the first JSON value of a text as a user. Undefined if it is invalid. */
export function parseUserFields(text: ByteString): UserFields | undefined {
  const parsed = parseFirstGoJson(text)
  return parsed.ok ? readUser(parsed.value) : undefined
}

function readUser(value: GoJson): UserFields | undefined {
  const fields: UserFields = { user: '', password: '', roles: null, grant: [], revoke: [] }
  const set = (change: Partial<UserFields>) => Object.assign(fields, change)
  const readers = {
    user: stringFieldReader((user) => set({ user })),
    password: stringFieldReader((password) => set({ password })),
    roles: stringSliceFieldReader((roles) => set({ roles })),
    grant: stringSliceFieldReader((grant) => set({ grant: grant ?? [] })),
    revoke: stringSliceFieldReader((revoke) => set({ revoke: revoke ?? [] })),
  }
  return unmarshalGoStruct(value, readers, 'auth.User') === undefined ? fields : undefined
}

/** Parses the first JSON value of a text as a role. Undefined if it is invalid. */
export function parseRole(text: ByteString): Role | undefined {
  const parsed = parseFirstGoJson(text)
  return parsed.ok ? readRole(parsed.value) : undefined
}

function readRole(value: GoJson): Role | undefined {
  const role: { -readonly [Field in keyof Role]: Role[Field] } = { name: '', permissions: noPermissions }
  const permissionsReader =
    (key: 'permissions' | 'grant' | 'revoke'): FieldReader =>
    (field) => {
      // `grant` and `revoke` are pointers in Go, which `null` resets.
      if (key !== 'permissions' && field.kind === 'null') {
        delete role[key]
        return undefined
      }
      const permissions = { ...(role[key] ?? noPermissions) }
      role[key] = permissions
      const lists = {
        read: stringSliceFieldReader((read) => Object.assign(permissions, { read })),
        write: stringSliceFieldReader((write) => Object.assign(permissions, { write })),
      }
      return unmarshalGoStruct(
        field,
        { kv: (kv) => unmarshalGoStruct(kv, lists, 'auth.RWPermission') },
        'auth.Permissions',
      )
    }
  const readers = {
    role: stringFieldReader((name) => Object.assign(role, { name })),
    permissions: permissionsReader('permissions'),
    grant: permissionsReader('grant'),
    revoke: permissionsReader('revoke'),
  }
  return unmarshalGoStruct(value, readers, 'auth.Role') === undefined ? role : undefined
}

function decodeUser(json: ByteString): User | undefined {
  const parsed = parseGoJson(json)
  const fields = parsed.ok ? readUser(parsed.value) : undefined
  if (fields === undefined) return undefined
  return withRootRole({ name: fields.user, passwordHash: fields.password, roles: fields.roles })
}

function decodeRole(json: ByteString): Role | undefined {
  const parsed = parseGoJson(json)
  return parsed.ok ? readRole(parsed.value) : undefined
}

const renderText = (text: ByteString): ByteString => `"${escapeGoJson(text)}"`
const renderList = (list: KeyPatterns): ByteString => (list === null ? 'null' : `[${list.map(renderText).join()}]`)

/** The stored form of a user. */
export const encodeUser = ({ name, passwordHash, roles }: User): ByteString =>
  `{"user":${renderText(name)},"password":${renderText(passwordHash)},"roles":${renderList(roles)}}`

/** Renders a user for the response to a PUT: with role names, and without the password hash. */
export const renderUser = ({ name, roles }: User): ByteString =>
  `{"user":${renderText(name)},"roles":${renderList(roles)}}`

/** Renders a user for the response to a GET: with full role objects, or without `roles` if there are none. */
export function renderUserWithRoles(name: ByteString, roles: readonly Role[]): ByteString {
  const shown = roles.length === 0 ? '' : `,"roles":[${roles.map(renderRole).join()}]`
  return `{"user":${renderText(name)}${shown}}`
}

/** A role as it is stored and shown. */
export function renderRole({ name, permissions, grant, revoke }: Role): ByteString {
  const granted = grant === undefined ? '' : `,"grant":${renderPermissions(grant)}`
  const revoked = revoke === undefined ? '' : `,"revoke":${renderPermissions(revoke)}`
  return `{"role":${renderText(name)},"permissions":${renderPermissions(permissions)}${granted}${revoked}}`
}

const renderPermissions = ({ read, write }: Permissions): ByteString =>
  `{"kv":{"read":${renderList(read)},"write":${renderList(write)}}}`
