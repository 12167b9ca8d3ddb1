/** The Auth service (docs/rules/etcd-v3.md §9). */
import { randomBytes } from 'node:crypto'
import { type EtcdErrorName, type EtcdRequest, etcdError } from '@cluster/etcd-api'
import { GrpcError, type ServerCall } from '@cluster/grpc'
import { byteStringOf, createSerialQueue, isClusterError, isIntactUtf8 } from '@cluster/prelude'
import type { PasswordChecker, PasswordCheckResult, PasswordHasher } from '../auth/passwords.ts'
import { changeV3Auth, isRoot, noTokenKey, root, type V3AuthDraft, type V3AuthState } from '../auth/v3-state.ts'
import { readMembers } from '../membership.ts'
import { NotCommittedError } from '../replica/commit.ts'
import { authStateTtlMs, type Service, type V3Context } from './context.ts'
import { requireKnown, toGrpcError } from './errors.ts'
import { byKey } from './permissions.ts'
import type { Tokens } from './tokens.ts'

export type AuthServiceOptions = {
  readonly readState: () => V3AuthState
  readonly tokens: Tokens
  readonly passwords: PasswordChecker
  readonly hasher: PasswordHasher
}

/** A bcrypt hash. A higher cost would let a client keep the password thread busy with logins. */
const hashPattern = /^\$2[aby]\$(0[4-9]|1[0-4])\$[./A-Za-z0-9]{53}$/
const nameBytesMax = 1024
/** The margin is for clocks that run at different rates. */
const enableDelayMs = 1.25 * authStateTtlMs

function check(holds: boolean, error: EtcdErrorName): asserts holds {
  if (!holds) throw etcdError(error)
}

function found<Value>(value: Value | undefined, error: EtcdErrorName): Value {
  check(value !== undefined, error)
  return value
}

const randomTokenKey = (): string => randomBytes(32).toString('base64url')

const latin1 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1')

export function createAuthService(context: V3Context, options: AuthServiceOptions): Service {
  const { replica, access, header, linearize } = context
  const { readState, tokens, passwords, hasher } = options
  const enqueue = createSerialQueue()

  const commit = (call: ServerCall, modify: (draft: V3AuthDraft) => void): Promise<void> =>
    changeV3Auth(replica, modify, call.signal).catch((error: unknown) => {
      throw error instanceof NotCommittedError ? toGrpcError({ kind: 'failed', failure: error.failure }) : error
    })

  /** The members of a restored store must begin with the same state, so its key is made later, through the log. */
  async function ensureTokenKey(call: ServerCall): Promise<string | undefined> {
    if (readState().tokenKey === noTokenKey)
      await enqueue(() =>
        commit(call, (draft) => {
          if (draft.tokenKey === noTokenKey) draft.tokenKey = randomTokenKey()
        }),
      )
    return readState().tokenKey
  }

  /** Changes run one after the other, on the newest state, and only if the caller is still root in that state. */
  function change(call: ServerCall, modify: (draft: V3AuthDraft) => void) {
    return enqueue(async () => {
      await linearize()
      call.signal.throwIfAborted()
      const modifyAsRoot = (draft: V3AuthDraft): void => {
        context.authorize(call, { kind: 'method', name: 'authEnable' })
        modify(draft)
      }
      await commit(call, modifyAsRoot)
      return { header: header() }
    })
  }

  /** The newest state. A caller without the role root gets it only if `isOwn` holds. */
  async function read(call: ServerCall, isOwn?: (caller: string, state: V3AuthState) => boolean) {
    await linearize()
    const [state, caller] = [readState(), access.userOf(call)]
    check(
      caller === undefined || isRoot(state.users.get(caller)) || isOwn?.(caller, state) === true,
      'permissionDenied',
    )
    return state
  }

  /** The log gets only the hash. */
  async function hashOf({ password, hashedPassword }: EtcdRequest<'userChangePassword'>): Promise<string> {
    if (password === '' && hashedPassword !== '') {
      const hash = Buffer.from(hashedPassword, 'base64').toString()
      check(hashPattern.test(hash), 'invalidAuthManagement')
      return hash
    }
    if (!isIntactUtf8(password)) {
      const details = 'etcdserver: the password is not valid UTF-8; choose another one, or set the locale to UTF-8'
      throw new GrpcError('grpc/invalid-argument', details, { details })
    }
    return await hasher.hash(byteStringOf(password)).catch((error: unknown) => {
      throw isClusterError(error, 'kv-server/too-many-passwords') ? etcdError('tooManyRequests') : error
    })
  }

  const checkName = (name: string, ifEmpty: EtcdErrorName): void => {
    check(name !== '', ifEmpty)
    check(Buffer.byteLength(name) <= nameBytesMax, 'requestTooLarge')
  }
  const guardRoot = ({ tokenKey }: V3AuthDraft, isAffected: boolean): void =>
    check(tokenKey === undefined || !isAffected, 'invalidAuthManagement')

  return {
    authEnable: async (_, call) => {
      const checkRoot = ({ users }: V3AuthState): void =>
        check(isRoot(found(users.get(root), 'rootUserNotFound')), 'rootRoleNotFound')
      const state = await read(call)
      checkRoot(state)
      const hasPeers = readMembers(replica.store).some(({ id }) => id !== replica.status.memberId)
      if (state.tokenKey === undefined && hasPeers)
        await new Promise<void>((resolve) => context.timers.after(enableDelayMs, resolve))
      return await change(call, (draft) => {
        checkRoot(draft)
        draft.tokenKey ??= randomTokenKey()
      })
    },
    authDisable: (_, call) =>
      change(call, (draft) => {
        draft.tokenKey = undefined
      }),
    authStatus: async (_, call) => {
      const { tokenKey, revision } = await read(call, () => true)
      return { header: header(), enabled: tokenKey !== undefined, authRevision: revision }
    },
    authenticate: async ({ name, password }, call) => {
      const { peer = { kind: 'unix' } } = call
      check(name.length <= nameBytesMax && password.length <= nameBytesMax, 'authFailed')
      await linearize()
      const state = readState()
      check(state.tokenKey !== undefined, 'authNotEnabled')
      const finding = await new Promise<PasswordCheckResult>((resolve) =>
        passwords.check(
          byteStringOf(`v3/${name}`),
          byteStringOf(password),
          state.users.get(name)?.hash,
          { peer },
          resolve,
        ),
      )
      check(finding === 'right', finding === 'wrong' ? 'authFailed' : 'tooManyRequests')
      const tokenKey = await ensureTokenKey(call)
      return { header: header(), token: await tokens.issue({ ...state, tokenKey }, name) }
    },

    userAdd: async (request, call) => {
      checkName(request.name, 'userEmpty')
      const hash = request.options?.noPassword ? undefined : await hashOf(request)
      return change(call, ({ users }) => {
        check(!users.has(request.name), 'userExists')
        users.set(request.name, { hash, roles: [] })
      })
    },
    userGet: async ({ name }, call) => {
      const { users } = await read(call, (caller) => caller === name)
      return { header: header(), roles: found(users.get(name), 'userNotFound').roles }
    },
    userList: async (_, call) => ({ users: [...(await read(call)).users.keys()].sort(), header: header() }),
    userDelete: ({ name }, call) =>
      change(call, (draft) => {
        guardRoot(draft, name === root)
        check(draft.users.delete(name), 'userNotFound')
      }),
    userChangePassword: async (request, call) => {
      const hash = await hashOf(request)
      return change(call, ({ users }) => {
        const user = found(users.get(request.name), 'userNotFound')
        // As in etcd, a user who was added without a password never gets one.
        users.set(request.name, { ...user, hash: user.hash && hash })
      })
    },
    userGrantRole: ({ user: name, role }, call) =>
      change(call, ({ users, roles }) => {
        const user = found(users.get(name), 'userNotFound')
        check(role === root || roles.has(role), 'roleNotFound')
        users.set(name, { ...user, roles: [...new Set([...user.roles, role])].sort() })
      }),
    userRevokeRole: ({ name, role }, call) =>
      change(call, (draft) => {
        guardRoot(draft, name === root && role === root)
        const user = found(draft.users.get(name), 'userNotFound')
        check(user.roles.includes(role), 'roleNotGranted')
        draft.users.set(name, { ...user, roles: user.roles.filter((one) => one !== role) })
      }),

    roleAdd: ({ name }, call) =>
      change(call, ({ roles }) => {
        checkName(name, 'roleEmpty')
        check(!roles.has(name), 'roleExists')
        roles.set(name, [])
      }),
    roleGet: async ({ role }, call) => {
      const { roles } = await read(call, (caller, { users }) => users.get(caller)?.roles.includes(role) === true)
      const perm = found(roles.get(role), 'roleNotFound').map(({ permType, key, rangeEnd }) => ({
        permType,
        key: Buffer.from(key, 'latin1'),
        rangeEnd: Buffer.from(rangeEnd, 'latin1'),
      }))
      return { header: header(), perm }
    },
    roleList: async (_, call) => ({ roles: [...(await read(call)).roles.keys()].sort(), header: header() }),
    roleDelete: ({ role }, call) =>
      change(call, (draft) => {
        guardRoot(draft, role === root)
        check(draft.roles.delete(role), 'roleNotFound')
        for (const [name, user] of draft.users)
          draft.users.set(name, { ...user, roles: user.roles.filter((one) => one !== role) })
      }),
    roleGrantPermission: ({ name, perm }, call) => {
      check(perm !== undefined, 'permissionNotGiven')
      const [key, rangeEnd] = [latin1(perm.key), latin1(perm.rangeEnd)]
      const granted = { permType: requireKnown(perm.permType, 'permission type'), key, rangeEnd }
      return change(call, ({ roles }) => {
        const before = found(roles.get(name), 'roleNotFound')
        const at = before.findIndex((one) => one.key === key && one.rangeEnd === rangeEnd)
        check(key !== '' && (rangeEnd === '' || rangeEnd === '\0' || rangeEnd > key), 'invalidAuthManagement')
        roles.set(name, at === -1 ? [...before, granted].sort(byKey) : before.with(at, granted))
      })
    },
    roleRevokePermission: ({ role, key, rangeEnd }, call) =>
      change(call, ({ roles }) => {
        const before = found(roles.get(role), 'roleNotFound')
        const after = before.filter((one) => one.key !== latin1(key) || one.rangeEnd !== latin1(rangeEnd))
        check(after.length < before.length, 'permissionNotGranted')
        roles.set(role, after)
      }),
  }
}
