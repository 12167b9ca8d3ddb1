/**
 * Who asks, and what he may do. `access`: the roles of users, an addition to fleet's API. Whoever reaches the unix socket may
 * do everything. The rules themselves are `fleetRules` of `@cluster/auth`.
 */
import { createHash, randomBytes } from 'node:crypto'
import { type FleetAccess, fleetRoleProblem, type Principal, parseAuthorization } from '@cluster/auth'
import { encodeAccessRules } from '@cluster/fleet-api'
import { type HttpRequest, type HttpResponse, headerOf, readText } from '@cluster/http'
import { byteStringOf } from '@cluster/prelude'
import type { AccessRules, AccessUser } from '../registry/codec.ts'
import { bareAnswer, errorAnswer, jsonAnswer } from './answers.ts'
import type { ApiContext } from './context.ts'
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
  /** Of the answer. */
  readonly status: number
  /** What decided. */
  readonly rule: string
}

const admin = (name: string): Principal => ({ kind: 'user', name, roles: ['admin'] })

export const agentOn = (machine: string): Principal => ({
  kind: 'user',
  name: `fleetd on ${machine}`,
  roles: [`agent:${machine}`],
})

/** Why the fleetd of an agent does not do something, whoever asks. */
export const onlyAgent = 'this machine is only an agent: run the command on a machine that keeps the store'

/** Who asks, as far as the listener, a certificate and the headers tell. */
export async function callerOf({ registry }: ApiContext, request: HttpRequest): Promise<Principal> {
  const { peer, headers, signal } = request
  if (peer.kind === 'unix') return admin('local')
  const { certificate, isSecure = false } = peer
  const { role, commonName = '' } = certificate ?? {}
  if (role !== undefined && role.role !== 'operator') return agentOn(role.holder)
  const name = role?.holder ?? commonName
  const rules = await registry.readAccess(signal)
  if (!rules.isOn && (certificate !== undefined || !isSecure)) return admin(name === '' ? 'anybody' : name)
  const given = headerOf(headers, 'Authorization') ?? ''
  if (given !== '') return holderOf(given, rules)
  return name === '' ? { kind: 'guest' } : { kind: 'user', name, roles: rules.users.get(name)?.roles ?? [] }
}

/** `Bearer TOKEN`, or `Basic` with the token as the password. */
function holderOf(header: string, { users }: AccessRules): Principal {
  const [, token] = /^Bearer +(\S+)$/i.exec(header) ?? []
  const basic = parseAuthorization(header)
  const hash = hashOf(token ?? (basic.kind === 'basic' ? basic.password : ''))
  const [name, user] = [...users].find(([, { tokenHash }]) => tokenHash === hash) ?? []
  if (name === undefined || user === undefined || (basic.kind === 'basic' && basic.user !== byteStringOf(name))) {
    return { kind: 'stranger', why: 'the token is not valid' }
  }
  return { kind: 'user', name, roles: user.roles }
}

const hashOf = (token: string): string => createHash('sha256').update(token).digest('hex')

/** The answer to somebody who may not. */
export function denied(caller: Principal, access: FleetAccess, rule: string): HttpResponse {
  if (caller.kind !== 'user') {
    const challenge = ['WWW-Authenticate', 'Basic realm="fleet"'] as const
    const said = caller.kind === 'guest' ? 'a client certificate or a token is needed' : rule
    const answer = errorAnswer(401, said)
    return { ...answer, headers: [...(answer.headers ?? []), challenge] }
  }
  const what = 'unit' in access ? ` ${access.unit}` : 'logOf' in access ? ' this log' : ''
  return errorAnswer(
    403,
    `user ${caller.name} may not ${access.action}${what}: ask for a role with "fleetctl auth grant"`,
  )
}

export const nameOf = (caller: Principal): string => (caller.kind === 'user' ? caller.name : caller.kind)

export async function listAccess({ registry }: ApiContext, { signal }: HttpRequest): Promise<HttpResponse> {
  const { isOn, users } = await registry.readAccess(signal)
  const listed = [...users].sort(([one], [other]) => (one < other ? -1 : 1))
  return jsonAnswer(
    encodeAccessRules({
      isOn,
      users: listed.map(([name, { roles, tokenHash }]) => ({ name, roles, hasToken: tokenHash !== undefined })),
    }),
  )
}

/** The body is `{"on":true}` or `{"on":false}`. */
export async function switchAccess({ registry }: ApiContext, request: HttpRequest): Promise<HttpResponse> {
  const isOn = fieldOf(await bodyOf(request), 'on')
  if (typeof isOn !== 'boolean') return errorAnswer(400, 'expect an object with true or false under "on"')
  await registry.api.changeAccess((rules) => ({ ...rules, isOn }))
  return bareAnswer(204)
}

/** The body has all `roles` of the user, or `"token":true` for a new token, which is in the answer and nowhere else. */
export async function putUser({ registry }: ApiContext, request: HttpRequest, name: string): Promise<HttpResponse> {
  const body = await bodyOf(request)
  const [roles, wantsToken] = [fieldOf(body, 'roles'), fieldOf(body, 'token') === true]
  if (!/^[^\p{C}\s:]{1,64}$/u.test(name))
    return errorAnswer(400, 'a user has a name of up to 64 characters, without blanks and colons')
  if (roles === undefined ? !wantsToken : !isTexts(roles))
    return errorAnswer(400, 'expect an object with a list of texts under "roles"')
  const problem = isTexts(roles) ? roles.map(fleetRoleProblem).find((each) => each !== undefined) : undefined
  if (problem !== undefined) return errorAnswer(400, problem)
  const token = wantsToken ? randomBytes(32).toString('base64url') : undefined
  await registry.api.changeAccess(({ isOn, users }) => {
    const before: AccessUser = users.get(name) ?? { roles: [] }
    const after = {
      roles: isTexts(roles) ? roles : before.roles,
      tokenHash: token === undefined ? before.tokenHash : hashOf(token),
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
