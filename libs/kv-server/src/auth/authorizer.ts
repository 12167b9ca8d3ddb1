/** Authorizes requests: checks their credentials against the store's users and roles (docs/rules/etcd-v2.md §4.2). */
import { decideAccess, type Principal } from '@cluster/auth'
import { etcdV2Rules, parseAuthorization, type User, userToPrincipal } from '@cluster/auth/internal'
import type { Exchange, HttpPeer } from '@cluster/http'
import { type ByteString, decodeUtf8ByteString } from '@cluster/prelude'
import type { AuthorizationResult, Authorizer, RequiredAccess } from '../http/api-ports.ts'
import type { Replica } from '../replica/replica.ts'
import type { PasswordChecker, PasswordCheckResult } from './passwords.ts'
import { type AuthRecords, countAuthReadsInStats } from './records.ts'
import { isRoot, type V3AuthState } from './v3-state.ts'

export type AuthorizerOptions = {
  readonly replica: Replica
  readonly records: AuthRecords
  readonly passwords: PasswordChecker
  /** The users of the v3 API. Default: v3 has no authentication. */
  readonly readV3Auth?: () => V3AuthState
  /** Whether v2 takes anonymous writes while only v3 has authentication. Default: false. */
  readonly allowsAnonymousV2Writes?: boolean | undefined
  /** Called for each refusal, with a description of the rule. */
  readonly onRefusal?: (refusal: AccessDenial) => void
}

export type AccessDenial = { readonly principal: Principal; readonly access: RequiredAccess; readonly rule: string }

/** A client that has half-closed its connection looks gone, so its write is dropped only after a check this long. */
const slowCheckMs = 1000

/** Creates the authorizer for a replica's users and roles. While auth is disabled, it allows every request. */
export function createAuthorizer(options: AuthorizerOptions): Authorizer {
  const { replica, records, passwords, readV3Auth, onRefusal = () => {} } = options
  const { store } = replica
  const counted = countAuthReadsInStats(records, store)
  const rules = etcdV2Rules((name) => counted.roleOf(name))
  const uncountedRules = etcdV2Rules((name) => records.roleOf(name))

  const permissionOf = (principal: Principal, access: RequiredAccess): AuthorizationResult => {
    const decision = decideAccess(principal, access, rules)
    if (decision.kind === 'allow') return 'allowed'
    onRefusal({ principal, access, rule: decision.rule })
    return 'refused'
  }

  /** The current record of the user. Undefined if the user was deleted, or the password has changed. */
  const unchanged = (name: ByteString, before: User | undefined): User | undefined => {
    const user = records.userOf(name)
    return user?.passwordHash === before?.passwordHash ? user : undefined
  }

  /** Wraps the callback of a password check, so that a slow check does not lead to a late write. */
  const unlessGone = (exchange: Exchange, settle: (finding: PasswordCheckResult) => void): typeof settle => {
    const beganMs = replica.nowMs()
    const isWrite = exchange.method !== 'GET' && exchange.method !== 'HEAD'
    return (finding) =>
      settle(isWrite && exchange.isGone && replica.nowMs() - beganMs > slowCheckMs ? 'unchecked' : finding)
  }

  /** While only v3 has authentication, its root administers the cluster: a new member would get the v3 keys. */
  const checkV3Root = ({ users }: V3AuthState, exchange: Exchange, settle: (result: AuthorizationResult) => void) => {
    const credentials = parseAuthorization(exchange.header('authorization'))
    if (credentials.kind !== 'basic') return settle('refused')
    const user = users.get(decodeUtf8ByteString(credentials.user))
    const onChecked = unlessGone(exchange, (finding) =>
      settle(finding === 'unchecked' ? finding : finding === 'right' && isRoot(user) ? 'allowed' : 'refused'),
    )
    passwords.check(`v3/${credentials.user}`, credentials.password, user?.hash, exchange, onChecked)
  }

  /** A certificate identifies a client, and so does the right to open a local socket. */
  const isAnonymousWrite = ({ peer }: Exchange, isWrite: boolean): boolean =>
    isWrite && options.allowsAnonymousV2Writes !== true && peer.kind === 'tcp' && peer.certificate === undefined

  /** Caches the login of each connection. Decoding and digesting the same header again would slow every read. */
  const logins = new WeakMap<
    HttpPeer,
    { readonly header: string | undefined; readonly name: ByteString; readonly user: User }
  >()

  return {
    get isEnabled() {
      return records.isEnabled
    },
    check(exchange, access, settle) {
      if (!counted.isEnabled) {
        const v3 = access.kind === 'root' || isAnonymousWrite(exchange, access.isWrite) ? readV3Auth?.() : undefined
        return v3?.tokenKey === undefined ? settle('allowed') : checkV3Root(v3, exchange, settle)
      }
      const { peer } = exchange
      const header = exchange.header('authorization')
      const login = logins.get(peer)
      // A changed record is a new object, so comparing by identity detects changes.
      if (login !== undefined && login.header === header && records.userOf(login.name) === login.user) {
        store.countRead(true)
        return settle(permissionOf(userToPrincipal(login.user), access))
      }
      const credentials = parseAuthorization(header)
      switch (credentials.kind) {
        case 'none':
          return settle(permissionOf({ kind: 'guest' }, access))
        case 'unreadable':
          return settle(permissionOf({ kind: 'stranger', why: credentials.why }, access))
        case 'basic': {
          const { user: name, password } = credentials
          const asked = counted.userOf(name)
          const onChecked = unlessGone(exchange, (finding) => {
            if (finding === 'unchecked') return settle('unchecked')
            const user = finding === 'right' ? unchanged(name, asked) : undefined
            if (user !== undefined) logins.set(peer, { header, name, user })
            const why = asked === undefined ? `there is no user ${name}` : `wrong password for user ${name}`
            settle(permissionOf(user === undefined ? { kind: 'stranger', why } : userToPrincipal(user), access))
          })
          return passwords.check(name, password, asked?.passwordHash, exchange, onChecked)
        }
        default:
          return credentials satisfies never
      }
    },
    holdRights(exchange, access) {
      const credentials = parseAuthorization(exchange.header('authorization'))
      const isGuest = credentials.kind === 'none'
      const name = credentials.kind === 'basic' ? credentials.user : ''
      const before = records.isEnabled ? records.userOf(name) : undefined
      return () => {
        if (!records.isEnabled) return true
        const user = before === undefined ? undefined : unchanged(name, before)
        if (user === undefined && !isGuest) return false
        const principal: Principal = user === undefined ? { kind: 'guest' } : userToPrincipal(user)
        return decideAccess(principal, access, uncountedRules).kind === 'allow'
      }
    },
  }
}
