/**
 * The credentials of the API's users: their IDs, use and expiry. Authentication, the list and revocation all read
 * `credentialsOf`, so the API accepts no credential that is not listed, or that has no end.
 */

import { decideAccess } from '@cluster/auth'
import { fleetAccessRules } from '@cluster/auth/internal'
import type { RouteResponseBody, Routes } from '@cluster/fleet-api'
import { createSerialQueue } from '@cluster/prelude'
import type { AccessRules, AccessUser, CredentialUsage, UserSession } from '../registry/codec.ts'
import type { ApiContext, RouteHandler, UsageRecorder } from './context.ts'
import { errorReply } from './reply.ts'

export type Credential = Partial<CredentialUsage> & {
  readonly id: string
  readonly kind: RouteResponseBody<Routes['listCredentials']>[number]['kind']
  /** The hash of the token or the code, or the ID of the password. */
  readonly verifier: string
  readonly expiresAtMs: number
}

const hourMs = 3_600_000

/** A credential expires after this many days without use. */
const idleDays = { login: 30, token: 90, password: 365 } as const

/** The shortest time between two writes of one fleetd for one credential. */
const writeIntervalMs = 300_000

const idOf = (hash: string): string => hash.slice(0, 12)

/** A login keeps the ID of its line. Its token is the client's choice, so the ID does not depend on that. */
export const sessionId = ({ codeHash }: Pick<UserSession, 'codeHash'>): string => idOf(codeHash)

/** All credentials of a user. Expired ones stay in the store, so that a member with a wrong clock destroys none. */
function credentialsOf({ tokenHash, passwordId, sessions = [], usage }: AccessUser, nowMs: number): Credential[] {
  const expiringWhenIdle = (kind: keyof typeof idleDays, verifier: string, id = idOf(verifier)): Credential => {
    const idleSinceMs = usage?.[id]?.lastUse?.atMs ?? usage?.[id]?.createdAtMs ?? nowMs
    return { ...usage?.[id], id, kind, verifier, expiresAtMs: idleSinceMs + idleDays[kind] * 24 * hourMs }
  }
  return [
    ...(tokenHash === undefined ? [] : [expiringWhenIdle('token', tokenHash)]),
    ...(passwordId === undefined ? [] : [expiringWhenIdle('password', passwordId)]),
    ...sessions.map((session): Credential => {
      const id = sessionId(session)
      if (session.tokenHash !== undefined) return expiringWhenIdle('login', session.tokenHash, id)
      return {
        ...usage?.[id],
        id,
        kind: 'login-line',
        verifier: session.codeHash,
        expiresAtMs: session.codeExpiresAtMs,
      }
    }),
  ]
}

/** The credentials of a user that have not expired. */
export const validCredentialsOf = (user: AccessUser, nowMs: number): readonly Credential[] =>
  credentialsOf(user, nowMs).filter(({ expiresAtMs }) => expiresAtMs > nowMs)

const allCredentials = ({ users }: AccessRules, nowMs: number) =>
  [...users].flatMap(([user, record]) => credentialsOf(record, nowMs).map((one) => ({ ...one, user })))

const mapUsers = (rules: AccessRules, change: (user: AccessUser) => AccessUser): AccessRules => ({
  ...rules,
  users: new Map([...rules.users].map(([name, user]) => [name, change(user)])),
})

/** Changes the users. Each new credential gets its time of creation, and the usage of removed ones is dropped. */
export const changeCredentials = (
  { registry, nowMs }: Pick<ApiContext, 'registry' | 'nowMs'>,
  change: (rules: AccessRules) => AccessRules,
): Promise<void> =>
  registry.api.changeAccess((rules) =>
    mapUsers(change(rules), (user) => {
      const createdAtMs = Math.floor(nowMs())
      const entries = credentialsOf(user, createdAtMs).map(({ id }) => [id, user.usage?.[id] ?? { createdAtMs }])
      return { ...user, usage: entries.length === 0 ? undefined : Object.fromEntries(entries) }
    }),
  )

/** The user after a use of a credential. `changeCredentials` drops the entry if the user has no such credential. */
export function withUse(user: AccessUser, id: string, nowMs: number, address: string | undefined): AccessUser {
  const before = user.usage?.[id]
  // A clock that is behind must not shorten the credential's life.
  const lastUse = { atMs: Math.max(Math.floor(nowMs), before?.lastUse?.atMs ?? before?.createdAtMs ?? 0), address }
  const { createdAtMs = lastUse.atMs, firstUse = lastUse } = before ?? {}
  return { ...user, usage: { ...user.usage, [id]: { createdAtMs, firstUse, lastUse } } }
}

export function createUsageRecorder(
  context: Pick<ApiContext, 'registry' | 'nowMs'>,
  onFailure: (error: unknown) => void,
): UsageRecorder {
  const { nowMs } = context
  const attemptedAtMs = new Map<string, number>()
  const mayAttempt = (key: string): boolean => {
    for (const [other, atMs] of attemptedAtMs)
      if (Math.abs(nowMs() - atMs) >= writeIntervalMs) attemptedAtMs.delete(other)
    if (attemptedAtMs.has(key)) return false
    attemptedAtMs.set(key, nowMs())
    return true
  }
  // All users are in one key, so concurrent writes would only conflict.
  const enqueue = createSerialQueue()
  const write = (change: (user: AccessUser) => AccessUser): void => {
    enqueue(() => changeCredentials(context, (rules) => mapUsers(rules, change))).catch(onFailure)
  }
  return {
    recordUse({ id, lastUse }, address) {
      const dueAtMs = lastUse ? lastUse.atMs + (lastUse.address === address ? hourMs : writeIntervalMs) : 0
      if (nowMs() >= dueAtMs && mayAttempt(id)) write((user) => withUse(user, id, nowMs(), address))
    },
  }
}

const toIsoTime = (ms: number): string => new Date(Math.max(0, Math.min(ms, 8.64e15))).toISOString()
const toUse = (use: Credential['lastUse']) => use && { at: toIsoTime(use.atMs), address: use.address }

export const listCredentials: RouteHandler<'listCredentials'> = async (
  { readAccess, nowMs },
  { user: name, roles },
) => {
  const isAdmin = decideAccess({ kind: 'user', name, roles }, { action: 'manage' }, fleetAccessRules).kind === 'allow'
  return allCredentials(await readAccess(), nowMs())
    .filter(({ user }) => isAdmin || user === name)
    .map(({ id, user, kind, createdAtMs = nowMs(), firstUse, lastUse, expiresAtMs }) => ({
      id,
      user,
      kind,
      createdAt: toIsoTime(createdAtMs),
      firstUse: toUse(firstUse),
      lastUse: toUse(lastUse),
      expiresAt: toIsoTime(expiresAtMs),
      isExpired: expiresAtMs <= nowMs(),
    }))
}

export const revokeCredential: RouteHandler<'revokeCredential'> = async (context, { name: id, noteChange }) => {
  const found = allCredentials(await context.readAccess(), context.nowMs()).find((one) => one.id === id)
  if (found === undefined) return errorReply(404, `there is no credential ${id}: see "fleetctl auth credentials"`)
  noteChange(`${found.kind} of ${found.user}`)
  const unlessRevoked = (verifier: string | undefined) => (verifier === found.verifier ? undefined : verifier)
  await changeCredentials(context, (rules) =>
    mapUsers(rules, (user) => ({
      ...user,
      tokenHash: unlessRevoked(user.tokenHash),
      passwordId: unlessRevoked(user.passwordId),
      sessions: user.sessions?.filter((one) => sessionId(one) !== id && one.tokenHash !== found.verifier),
    })),
  )
  return { user: found.user, kind: found.kind }
}
