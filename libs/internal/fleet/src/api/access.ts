/**
 * Authentication of API callers, and the `access` routes that manage users (an extension of fleet's API). A caller
 * on the unix socket has all rights, unless it is a web proxy. The authorization rules are `fleetAccessRules` in `@cluster/auth`.
 */

import { decideAccess, type Principal } from '@cluster/auth'
import { type FleetAccess, fleetAccessRules, parseAuthorization, validateFleetRole } from '@cluster/auth/internal'
import { getHeader, type HttpRequest } from '@cluster/http'
import { type Clock, coalesceCalls, decodeUtf8ByteString } from '@cluster/prelude'
import type { AccessRules, AccessUser } from '../registry/codec.ts'
import type { Registry } from '../registry/registry.ts'
import { sortedByKey } from '../registry/snapshot-map.ts'
import type { ApiContext, RouteHandler } from './context.ts'
import { type Credential, changeCredentials, validCredentialsOf } from './credentials.ts'
import { createLoginLimiter, hashPassword, type LoginLimiter, type LoginResult, verifyPassword } from './logins.ts'
import { nodeCrypto } from './node-crypto.ts'
import { type ErrorReply, errorReply } from './reply.ts'

/** `waitMs` is set if the caller is rate-limited after failed logins; the credentials were then not checked. */
type Caller = Principal & { readonly waitMs?: number }

const admin = (name: string): Principal => ({ kind: 'user', name, roles: ['admin'] })

/** Whether a caller may manage the whole cluster. Such a caller can give itself every secret. */
export const isAdmin = ({ user, roles }: { readonly user: string; readonly roles: readonly string[] }): boolean =>
  decideAccess({ kind: 'user', name: user, roles }, { action: 'manage' }, fleetAccessRules).kind === 'allow'

export const agentPrincipal = (machine: string): Principal => ({
  kind: 'user',
  name: `fleetd on ${machine}`,
  roles: [`agent:${machine}`],
})

/** The reason for refusing a request that exceeds the rights of an agent-only machine, whatever the caller's roles. */
export const agentOnlyDenialMessage = 'this machine is only an agent: run the command on a machine that keeps the store'

/** Identifies the caller from the kind of listener, the client certificate and the `Authorization` header. */
export async function authenticate(context: ApiContext, request: HttpRequest): Promise<Caller> {
  const { peer, headers, method } = request
  // A web proxy has the rights of a local user, which must not go to its visitors.
  const isProxied = headers.some(([name]) => /^(forwarded|x-forwarded-(for|host|proto)|x-real-ip)$/i.test(name))
  if (peer.kind === 'unix' && !isProxied) return admin('local')
  const { certificate, isSecure = false, address = '127.0.0.1' } = peer.kind === 'tcp' ? peer : {}
  const { role, commonName = '' } = certificate ?? {}
  if (role !== undefined && role.role !== 'operator') return agentPrincipal(role.holder)
  const name = role?.holder ?? commonName
  const given = getHeader(headers, 'Authorization') ?? ''
  if (isSecure && certificate === undefined && given === '') return { kind: 'guest' }
  if (isProxied && certificate === undefined && given === '')
    return { kind: 'stranger', why: 'a request through a web proxy needs a token or a password' }
  // The routes that diagnose an outage of the store must work for remote users too. They change nothing.
  const duringOutage = method === 'GET' && !context.isServing() ? context.lastSeenAccess?.() : undefined
  const rules = duringOutage ?? (await context.readAccess())
  if (!rules.isOn && (certificate !== undefined || !(isSecure || isProxied)))
    return admin(name === '' ? 'anybody' : name)
  if (given !== '') return await authenticateByHeader(context, given, address, rules)
  return name === '' ? { kind: 'guest' } : { kind: 'user', name, roles: rules.users.get(name)?.roles ?? [] }
}

/** A request or a watch that is open for this long is authenticated again before it goes on. */
export const reauthorizeEveryMs = 5000

/** Checks `Bearer TOKEN`, or `Basic` with the user's password or token. */
async function authenticateByHeader(
  { logins, agent, nowMs, usageRecorder, isServing }: ApiContext,
  header: string,
  address: string,
  { users }: AccessRules,
): Promise<Caller> {
  const basic = parseAuthorization(header)
  const accept = (name: string, { roles }: AccessUser, credential: Credential): Caller => {
    if (isServing()) usageRecorder?.recordUse(credential, address)
    return { kind: 'user', name, roles }
  }
  if (basic.kind !== 'basic') {
    const hash = hashOf(/^Bearer +(\S+)$/i.exec(header)?.[1] ?? '')
    for (const [name, user] of users) {
      const found = validCredentialsOf(user, nowMs()).find(({ verifier }) => verifier === hash)
      if (found?.kind === 'token' || found?.kind === 'login') return accept(name, user, found)
    }
    return stranger(logins.refuseToken(address), 'the token is not valid')
  }
  const name = decodeUtf8ByteString(basic.user)
  const user = users.get(name) ?? { roles: [] }
  const valid = validCredentialsOf(user, nowMs())
  const [token, stored] = ['token', 'password'].map((wanted) => valid.find(({ kind }) => kind === wanted))
  if (token?.verifier === hashOf(basic.password)) return accept(name, user, token)
  // A machine with an agent's certificate may not read password hashes from the store, so it cannot check a password.
  if (agent !== undefined) return stranger(logins.refuseToken(address), agentOnlyDenialMessage)
  const password = Buffer.from(basic.password, 'latin1')
  const login = await logins.tryPassword({ address, user: name, password, passwordId: stored?.verifier })
  if (login === 'right' && stored !== undefined) return accept(name, user, stored)
  return stranger(login === 'right' ? 'wrong' : login, 'the user or the password is wrong')
}

/** The caller whose credentials were refused. */
export const stranger = (login: Exclude<LoginResult, 'right'>, why: string): Caller =>
  login === 'wrong' ? { kind: 'stranger', why } : { kind: 'stranger', why: 'too many failed logins', ...login }

export const createRegistryLoginLimiter = (registry: Registry, { monotonicMs }: Clock): LoginLimiter =>
  createLoginLimiter({
    compare: async ({ password, passwordId }) =>
      verifyPassword(passwordId === undefined ? '' : await registry.readPasswordHash(passwordId), password),
    monotonicMs,
  })

/**
 * Reads the access rules with at most one request to the store at a time, so that callers with wrong credentials cannot
 * load the store. Calls that arrive during a read share the next one, and so see every change that preceded them.
 */
export function createAccessReader(registry: Pick<Registry, 'readAccess'>): () => Promise<AccessRules> {
  return coalesceCalls(() => registry.readAccess())
}

/** A new token or login code: 256 random bits. */
export const createSecret = (): string => nodeCrypto().randomBytes(32).toString('base64url')

/** The form in which the registry keeps a token or a login code. */
export const hashOf = (token: string): string => nodeCrypto().createHash('sha256').update(token).digest('hex')

/** The reply to a denied request: 429 if rate-limited, 401 if not authenticated, otherwise 403. */
export function denialReply(caller: Caller, access: FleetAccess, rule: string): ErrorReply {
  if (caller.waitMs !== undefined) {
    const seconds = String(Math.ceil(caller.waitMs / 1000))
    return errorReply(429, `${rule}: try again in ${seconds} s`, [['Retry-After', seconds]])
  }
  if (caller.kind !== 'user') {
    const challenge = ['WWW-Authenticate', 'Basic realm="fleet"'] as const
    const said = caller.kind === 'guest' ? 'a client certificate, a token or a password is needed' : rule
    return errorReply(401, said, [challenge])
  }
  const what =
    'unit' in access
      ? ` ${access.unit === '' ? `for ${access.application}/` : (access.unit ?? 'any unit')}`
      : 'logOf' in access
        ? ' this log'
        : ''
  const hint = 'ask for a role with "fleetctl auth grant"'
  return errorReply(403, `user ${caller.name} may not ${access.action}${what}: ${hint}`)
}

/** Whether this HTTP status means that authentication or authorization failed. */
export const isAccessDenied = (status: number): boolean => [401, 403, 429].includes(status)

export const principalName = (caller: Principal): string => (caller.kind === 'user' ? caller.name : caller.kind)

export const getAccessRules: RouteHandler<'accessRules'> = async ({ registry, nowMs }, { signal }) => {
  const { isOn, users } = await registry.readAccess(signal)
  return {
    isOn,
    users: sortedByKey(users).map(([name, user]) => {
      const kinds = validCredentialsOf(user, nowMs()).map(({ kind }) => kind)
      return {
        name,
        roles: user.roles,
        hasToken: kinds.includes('token'),
        hasPassword: kinds.includes('password'),
        sessionCount: kinds.filter((kind) => kind === 'login').length || undefined,
      }
    }),
  }
}

export const setAccessControlEnabled: RouteHandler<'switchAccess'> = async (
  { registry },
  { input: isOn, noteChange },
) => {
  noteChange(isOn ? 'on' : 'off')
  await registry.api.changeAccess((rules) => ({ ...rules, isOn }))
  return undefined
}

/** A new token is in the reply and nowhere else: the registry keeps only its hash. */
export const putUser: RouteHandler<'putUser'> = async ({ registry, nowMs }, { name, input, noteChange }) => {
  const { roles, password, token: wantsToken = false } = input
  if (roles === undefined && password === undefined && !wantsToken) {
    return errorReply(400, 'expect an object with "roles", "password" or "token"')
  }
  const problem = roles?.map(validateFleetRole).find((each) => each !== undefined)
  if (problem !== undefined) return errorReply(400, problem)
  const token = wantsToken ? createSecret() : undefined
  const changes = [roles && `roles [${roles.join(', ')}]`, token && 'new token', password && 'new password']
  noteChange(changes.filter(Boolean).join('; '))
  const passwordId = password === undefined ? undefined : nodeCrypto().randomBytes(16).toString('hex')
  if (password !== undefined && passwordId !== undefined)
    await registry.api.keys.password(passwordId).put(await hashPassword(Buffer.from(password)))
  await changeCredentials({ registry, nowMs }, ({ isOn, users }) => {
    const before: AccessUser = users.get(name) ?? { roles: [] }
    const after = {
      ...before,
      roles: roles ?? before.roles,
      tokenHash: token === undefined ? before.tokenHash : hashOf(token),
      passwordId: passwordId ?? before.passwordId,
      // An admin replaces a token or a password after a leak, so the user's logins and login codes end too.
      sessions: wantsToken || password !== undefined ? undefined : before.sessions,
    }
    return { isOn, users: new Map(users).set(name, after) }
  })
  return token === undefined ? undefined : { token }
}

export const deleteUser: RouteHandler<'deleteUser'> = async ({ registry }, { name, signal }) => {
  const { users } = await registry.readAccess(signal)
  if (!users.has(name)) return errorReply(404, `there is no user ${name}`)
  const isOther = ([user]: [string, AccessUser]): boolean => user !== name
  await registry.api.changeAccess((rules) => ({ ...rules, users: new Map([...rules.users].filter(isOther)) }))
  return undefined
}
