/**
 * The routes behind `fleetctl login`, an extension of fleet's API. An admin creates a login code, which expires and
 * works once. The client generates a token, and presents it with the code. The token then authenticates
 * the user until the session expires or is deleted. The registry keeps only the hashes of codes and tokens.
 */

import { validateFleetRole } from '@cluster/auth/internal'
import type { AccessRules, AccessUser, UserSession } from '../registry/codec.ts'
import { agentOnlyDenialMessage, createSecret, denialReply, hashOf, stranger } from './access.ts'
import type { RouteHandler } from './context.ts'
import { changeCredentials, sessionId, validCredentialsOf, withUse } from './credentials.ts'
import { errorReply, noMembersReply } from './reply.ts'

/** The most sessions of one user, and the most unused codes. One more removes the least recently used. */
const sessionsMax = 16

/** The roles of a new user for whom the request names none. */
const defaultRoles = ['viewer']

export const getClusterInfo: RouteHandler<'clusterInfo'> = async ({ clusterInfo, agent }) => {
  if (agent !== undefined) return errorReply(404, agentOnlyDenialMessage)
  return (await clusterInfo?.()) ?? noMembersReply(404)
}

export const createLoginCode: RouteHandler<'createLoginCode'> = async (
  { registry, nowMs },
  { name, input, noteChange },
) => {
  const problem = input.roles?.map(validateFleetRole).find((each) => each !== undefined)
  if (problem !== undefined) return errorReply(400, problem)
  noteChange(`${input.roles === undefined ? '' : `roles [${input.roles.join(', ')}]; `}new login code`)
  const code = createSecret()
  const created = { codeHash: hashOf(code), codeExpiresAtMs: nowMs() + input.minutes * 60_000 }
  let roles: readonly string[] = []
  await changeCredentials({ registry, nowMs }, ({ isOn, users }) => {
    const before = users.get(name)
    roles = input.roles ?? (before === undefined || before.roles.length === 0 ? defaultRoles : before.roles)
    const sessions = prune([...(before?.sessions ?? []), created], before?.usage, nowMs())
    return { isOn, users: new Map(users).set(name, { ...before, roles: [...roles], sessions }) }
  })
  return { code, roles }
}

/** Repeating the request with the same token succeeds, so a client whose reply was lost can ask another member. */
export const createSession: RouteHandler<'createSession'> = async (context, { input, request }) => {
  const { readAccess, logins, agent, audit, nowMs } = context
  if (agent !== undefined) return errorReply(403, agentOnlyDenialMessage)
  const { method, path, peer } = request
  const address = peer.kind === 'tcp' ? peer.address : undefined
  const tokenHash = hashOf(input.token)
  const codeHash = hashOf(input.code)
  const id = sessionId({ codeHash })
  const isUsable = (session: UserSession): boolean =>
    session.codeHash === codeHash && (session.tokenHash ?? tokenHash) === tokenHash
  const ownerIn = ({ users }: AccessRules) =>
    [...users].find(
      ([, user]) => user.sessions?.some(isUsable) && validCredentialsOf(user, nowMs()).some((one) => one.id === id),
    )

  let owner = ownerIn(await readAccess())
  // A repeated request writes nothing, not even to the audit log, which any user could fill in that way.
  const isFirstUse = owner?.[1].sessions?.some((one) => isUsable(one) && one.tokenHash === undefined)
  if (isFirstUse) {
    await changeCredentials(context, (rules) => {
      // Another client may have used the code since it was read.
      owner = ownerIn(rules)
      if (owner === undefined) return rules
      const [name, user] = [owner[0], withUse(owner[1], id, nowMs(), address)]
      const redeemed = (user.sessions ?? []).map((one) => (isUsable(one) ? { ...one, tokenHash } : one))
      const sessions = prune(redeemed, user.usage, nowMs())
      return { ...rules, users: new Map(rules.users).set(name, { ...user, sessions }) }
    })
  }
  if (owner === undefined) {
    const rule = 'the login line has expired, or was used already'
    const denial = denialReply(stranger(logins.refuseToken(address ?? ''), rule), { action: 'read' }, rule)
    audit?.({ user: 'stranger', address, method, path, status: denial.status, rule })
    return denial
  }
  const [user, { roles }] = owner
  if (isFirstUse) audit?.({ user, address, method, path, change: 'new session', status: 200, rule: 'a login code' })
  return { user, roles }
}

/** Deletes a session of the caller. The sessions of other users are left alone. */
export const deleteSession: RouteHandler<'deleteSession'> = async (context, call) => {
  const { name: tokenHash, user: name, noteChange } = call
  // Every role may send this request, so it must write nothing unless it ends a session.
  const { users } = await context.readAccess()
  if (!users.get(name)?.sessions?.some((one) => one.tokenHash === tokenHash)) return undefined
  noteChange('end of session')
  await changeCredentials(context, (rules) => {
    const user = rules.users.get(name)
    if (user === undefined) return rules
    const sessions = user.sessions?.filter((session) => session.tokenHash !== tokenHash)
    return { ...rules, users: new Map(rules.users).set(name, { ...user, sessions }) }
  })
  return undefined
}

/** Drops expired codes and applies `sessionsMax`. Unused codes never displace a session. */
function prune(sessions: readonly UserSession[], usage: AccessUser['usage'], nowMs: number): UserSession[] {
  const lastUseMs = (session: UserSession): number => usage?.[sessionId(session)]?.lastUse?.atMs ?? 0
  const logins = sessions.filter(({ tokenHash }) => tokenHash !== undefined)
  return [
    ...logins.sort((one, other) => lastUseMs(one) - lastUseMs(other)).slice(-sessionsMax),
    ...sessions.filter((one) => one.tokenHash === undefined && one.codeExpiresAtMs > nowMs).slice(-sessionsMax),
  ]
}
