/**
 * Auth tokens. A token is signed with the cluster's key and the user's password hash, so every member can verify it
 * without a log entry, and a new password ends it. As in etcd, each member extends a token whenever it is used there.
 */
import { createHmac, timingSafeEqual } from 'node:crypto'
import type { ServerCall } from '@cluster/grpc'
import type { V3AuthState } from '../auth/v3-state.ts'

/** The most tokens whose last use is remembered. Beyond that, the oldest expire as if they had not been used. */
const usedMax = 100_000

/** The member that has issued a token may be this far ahead. A token of a later time would outlive its TTL. */
const clockSkewMsMax = 60_000

const letters = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ'
const timeDigits = 15

/** etcd's form, 16 letters and a number. The letters are the signature; the number has the time, then the name's bytes. */
function sign({ tokenKey = '', users }: V3AuthState, name: string, issuedMs: number): string {
  const nameDigits = [...Buffer.from(name)].map((byte) => String(byte).padStart(3, '0'))
  const claim = [String(issuedMs).padStart(timeDigits, '0'), ...nameDigits].join('')
  const digest = createHmac('sha256', tokenKey)
    .update(`${claim} ${users.get(name)?.hash}`)
    .digest()
  const signature = Array.from({ length: 16 }, (_, at) => letters[digest.readUInt16BE(2 * at) % letters.length])
  return `${signature.join('')}.${claim}`
}

export type Tokens = {
  /** @throws GrpcError if this member cannot sign */
  readonly issue: (state: V3AuthState, name: string) => string | Promise<string>
  /** Await it before `userOf` gets the call's token. Undefined if there is nothing to wait for. */
  readonly prepare?: (call: ServerCall) => Promise<void> | undefined
  /**
   * The user of a valid token.
   *
   * @param mayExpire false for a stream that has shown the token before, because a stream cannot change its token
   */
  readonly userOf: (state: V3AuthState, token: string, mayExpire: boolean) => string | undefined
}

/** The token of a call, in either of the fields that clients use. */
export const tokenOf = (call: ServerCall): string | undefined =>
  (call.metadata('token') ?? call.metadata('authorization'))?.replace(/^Bearer /, '')

/** Keeps a map of tokens within its limit. */
export function forgetOldest(tokens: Map<string, unknown>): void {
  if (tokens.size > usedMax) for (const oldest of [...tokens.keys()].slice(0, usedMax / 10)) tokens.delete(oldest)
}

/** @param nowMs the cluster time */
export function createTokens(nowMs: () => number, ttlMs: number) {
  const used = new Map<string, { readonly name: string; state: V3AuthState; atMs: number }>()

  /** The claim of a token whose signature holds for this state. */
  function verify(state: V3AuthState, token: string) {
    const digits = token.slice(token.indexOf('.') + 1)
    const name = Buffer.from((digits.slice(timeDigits).match(/.../g) ?? []).map(Number)).toString()
    const atMs = Number(digits.slice(0, timeDigits))
    if (!state.tokenKey || state.users.get(name)?.hash === undefined || atMs > nowMs() + clockSkewMsMax)
      return undefined
    const [given, expected] = [Buffer.from(token), Buffer.from(sign(state, name, atMs))]
    const isGenuine = given.length === expected.length && timingSafeEqual(given, expected)
    return isGenuine ? { name, state, atMs } : undefined
  }

  return {
    issue: (state, name) => sign(state, name, Math.floor(nowMs())),
    userOf(state, token, mayExpire) {
      const known = used.get(token)
      const claim = known?.state === state ? known : verify(state, token)
      if (claim === undefined || (mayExpire && nowMs() > (known ?? claim).atMs + ttlMs)) return undefined
      claim.atMs = nowMs()
      if (claim !== known) used.set(token, claim)
      forgetOldest(used)
      return claim.name
    },
  } satisfies Tokens
}
