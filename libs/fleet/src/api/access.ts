/**
 * Who asks, and what he may do. `access`: the roles of users, an addition to fleet's API. Whoever reaches the unix socket may
 * do everything. The rules themselves are `fleetRules` of `@cluster/auth`.
 */
import { createHash, randomBytes } from 'node:crypto'
import { type FleetAccess, fleetRoleProblem, type Principal, parseAuthorization } from '@cluster/auth'
import { encodeAccessRules } from '@cluster/fleet-api'
import { type HttpRequest, type HttpResponse, headerOf, readText } from '@cluster/http'
import { type Clock, textOf } from '@cluster/prelude'
import type { AccessRules, AccessUser } from '../registry/codec.ts'
import type { Registry } from '../registry/registry.ts'
import { bareAnswer, errorAnswer, jsonAnswer } from './answers.ts'
import type { ApiContext } from './context.ts'
import { createLogins, hashPassword, isPasswordOf, type Login, type Logins } from './logins.ts'
import { fieldOf, readFirstJson } from './read-json.ts'

/** The answer to somebody who may not do this; undefined: he may. */
export type Guard = (access: FleetAccess) => HttpResponse | undefined

/** One request that changed something, or was refused. */
export type AuditEntry = {
  readonly user: string
  /** Absent: through the unix socket. */
  readonly address?: string | undefined
  readonly method: string
  readonly path: string
  /** What was wanted, where method and path do not say it. */
  readonly change?: string | undefined
  /** Of the answer. */
  readonly status: number
  /** What decided. */
  readonly rule: string
}

/** With `waitMs`: his credentials were not looked at, because too many logins have failed. */
type Caller = Principal & { readonly waitMs?: number }

const admin = (name: string): Principal => ({ kind: 'user', name, roles: ['admin'] })

export const agentOn = (machine: string): Principal => ({
  kind: 'user',
  name: `fleetd on ${machine}`,
  roles: [`agent:${machine}`],
})

/** Why the fleetd of an agent does not do something, whoever asks. */
export const onlyAgent = 'this machine is only an agent: run the command on a machine that keeps the store'

/** Who asks, as far as the listener, a certificate and the headers tell. */
export async function callerOf(context: ApiContext, request: HttpRequest): Promise<Caller> {
  const { peer, headers, signal } = request
  if (peer.kind === 'unix') return admin('local')
  const { certificate, isSecure = false } = peer
  const { role, commonName = '' } = certificate ?? {}
  if (role !== undefined && role.role !== 'operator') return agentOn(role.holder)
  const name = role?.holder ?? commonName
  const rules = await context.registry.readAccess(signal)
  if (!rules.isOn && (certificate !== undefined || !isSecure)) return admin(name === '' ? 'anybody' : name)
  const given = headerOf(headers, 'Authorization') ?? ''
  if (given !== '') return await holderOf(context, given, peer.address, rules)
  return name === '' ? { kind: 'guest' } : { kind: 'user', name, roles: rules.users.get(name)?.roles ?? [] }
}

/** `Bearer TOKEN`, or `Basic` with the user's password or token. */
async function holderOf(
  { logins, agent }: ApiContext,
  header: string,
  address: string,
  { users }: AccessRules,
): Promise<Caller> {
  const basic = parseAuthorization(header)
  if (basic.kind !== 'basic') {
    const hash = hashOf(/^Bearer +(\S+)$/i.exec(header)?.[1] ?? '')
    const [name, user] = [...users].find(([, { tokenHash }]) => tokenHash === hash) ?? []
    if (name !== undefined && user !== undefined) return { kind: 'user', name, roles: user.roles }
    return stranger(logins.refuseToken(address), 'the token is not valid')
  }
  const name = textOf(basic.user)
  const { roles = [], tokenHash, passwordId } = users.get(name) ?? {}
  if (tokenHash === hashOf(basic.password)) return { kind: 'user', name, roles }
  // It may not read the hashes.
  if (agent !== undefined) return stranger(logins.refuseToken(address), onlyAgent)
  const login = await logins.tryPassword({
    address,
    user: name,
    password: Buffer.from(basic.password, 'latin1'),
    passwordId,
  })
  return login === 'right' ? { kind: 'user', name, roles } : stranger(login, 'the user or the password is wrong')
}

const stranger = (login: Exclude<Login, 'right'>, why: string): Caller =>
  login === 'wrong' ? { kind: 'stranger', why } : { kind: 'stranger', why: 'too many failed logins', ...login }

export const loginsOf = (registry: Registry, { monotonicMs }: Clock): Logins =>
  createLogins({
    compare: async ({ password, passwordId }) =>
      isPasswordOf(passwordId === undefined ? '' : await registry.readPasswordHash(passwordId), password),
    monotonicMs,
  })

const hashOf = (token: string): string => createHash('sha256').update(token).digest('hex')

/** The answer to somebody who may not. */
export function denied(caller: Caller, access: FleetAccess, rule: string): HttpResponse {
  if (caller.waitMs !== undefined) {
    const seconds = String(Math.ceil(caller.waitMs / 1000))
    const answer = errorAnswer(429, `${rule}: try again in ${seconds} s`)
    return { ...answer, headers: [...(answer.headers ?? []), ['Retry-After', seconds]] }
  }
  if (caller.kind !== 'user') {
    const challenge = ['WWW-Authenticate', 'Basic realm="fleet"'] as const
    const said = caller.kind === 'guest' ? 'a client certificate, a token or a password is needed' : rule
    const answer = errorAnswer(401, said)
    return { ...answer, headers: [...(answer.headers ?? []), challenge] }
  }
  const what = 'unit' in access ? ` ${access.unit}` : 'logOf' in access ? ' this log' : ''
  return errorAnswer(
    403,
    `user ${caller.name} may not ${access.action}${what}: ask for a role with "fleetctl auth grant"`,
  )
}

/** Whether an answer with this status says that somebody may not. */
export const isRefusal = (status: number): boolean => [401, 403, 429].includes(status)

export const nameOf = (caller: Principal): string => (caller.kind === 'user' ? caller.name : caller.kind)

export async function listAccess({ registry }: ApiContext, { signal }: HttpRequest): Promise<HttpResponse> {
  const { isOn, users } = await registry.readAccess(signal)
  const listed = [...users].sort(([one], [other]) => (one < other ? -1 : 1))
  return jsonAnswer(
    encodeAccessRules({
      isOn,
      users: listed.map(([name, { roles, tokenHash, passwordId }]) => ({
        name,
        roles,
        hasToken: tokenHash !== undefined,
        hasPassword: passwordId !== undefined,
      })),
    }),
  )
}

/** The body is `{"on":true}` or `{"on":false}`. */
export async function switchAccess({ registry, noteChange }: ApiContext, request: HttpRequest): Promise<HttpResponse> {
  const isOn = fieldOf(await bodyOf(request), 'on')
  if (typeof isOn !== 'boolean') return errorAnswer(400, 'expect an object with true or false under "on"')
  noteChange?.(isOn ? 'on' : 'off')
  await registry.api.changeAccess((rules) => ({ ...rules, isOn }))
  return bareAnswer(204)
}

/** The body has all `roles` of the user, his `password`, or `"token":true` for a new token, which is in the answer and nowhere else. */
export async function putUser(
  { registry, noteChange }: ApiContext,
  request: HttpRequest,
  name: string,
): Promise<HttpResponse> {
  const body = await bodyOf(request)
  const [roles, wantsToken] = [fieldOf(body, 'roles'), fieldOf(body, 'token') === true]
  if (!/^[^\p{C}\s:]{1,64}$/u.test(name))
    return errorAnswer(400, 'a user has a name of up to 64 characters, without blanks and colons')
  const password = fieldOf(body, 'password')
  if (password !== undefined && (typeof password !== 'string' || !/^\P{Cc}{8,256}$/u.test(password)))
    return errorAnswer(400, 'a password has 8 to 256 characters, and no control characters')
  if (roles === undefined ? !wantsToken && password === undefined : !isTexts(roles))
    return errorAnswer(400, 'expect an object with a list of texts under "roles"')
  const problem = isTexts(roles) ? roles.map(fleetRoleProblem).find((each) => each !== undefined) : undefined
  if (problem !== undefined) return errorAnswer(400, problem)
  const token = wantsToken ? randomBytes(32).toString('base64url') : undefined
  const changes = [isTexts(roles) && `roles [${roles.join(', ')}]`, token && 'new token', password && 'new password']
  noteChange?.(changes.filter(Boolean).join('; '))
  const passwordId = randomBytes(16).toString('hex')
  if (password !== undefined) await registry.api.addPassword(passwordId, await hashPassword(Buffer.from(password)))
  await registry.api.changeAccess(({ isOn, users }) => {
    const before: AccessUser = users.get(name) ?? { roles: [] }
    const after = {
      roles: isTexts(roles) ? roles : before.roles,
      tokenHash: token === undefined ? before.tokenHash : hashOf(token),
      passwordId: password === undefined ? before.passwordId : passwordId,
    }
    return { isOn, users: new Map(users).set(name, after) }
  })
  return token === undefined ? bareAnswer(204) : jsonAnswer({ token })
}

export async function deleteUser({ registry }: ApiContext, request: HttpRequest, name: string): Promise<HttpResponse> {
  const { users } = await registry.readAccess(request.signal)
  if (!users.has(name)) return errorAnswer(404, `there is no user ${name}`)
  await registry.api.changeAccess((rules) => {
    const others = new Map(rules.users)
    others.delete(name)
    return { ...rules, users: others }
  })
  return bareAnswer(204)
}

async function bodyOf(request: HttpRequest): Promise<object> {
  const json = readFirstJson(await readText(request.body, { sizeBytesMax: 64 * 1024 }))
  return json.ok && typeof json.value === 'object' && json.value !== null ? json.value : {}
}

const isTexts = (value: unknown): value is readonly string[] =>
  Array.isArray(value) && value.every((each) => typeof each === 'string')
