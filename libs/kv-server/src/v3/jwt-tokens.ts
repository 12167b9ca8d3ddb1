/**
 * Auth tokens as JSON Web Tokens. As in etcd, use does not extend one, and any change of users or roles ends it; its client
 * then logs in again. A signature is verified once, before the call is admitted, so that access checks stay synchronous.
 */
import { GrpcError } from '@cluster/grpc'
import type { CallQueue } from './call-queue.ts'
import type { JwtClaims, JwtCodec } from './settings.ts'
import { forgetOldest, type Tokens, tokenOf } from './tokens.ts'

const tokenLengthMax = 8192

/**
 * @param nowMs the cluster time
 * @param queue lets clients take turns, because anybody can send tokens, and each takes a thread of Node's pool
 */
export function createJwtTokens(nowMs: () => number, { sign, verify, ttlMs }: JwtCodec, queue: CallQueue): Tokens {
  /** `hash` is the user's password hash when the token was last current. */
  const verified = new Map<string, JwtClaims & { hash?: string | undefined }>()

  function remember(token: string, claims: JwtClaims | undefined): void {
    if (claims !== undefined && !verified.has(token)) verified.set(token, claims)
    forgetOldest(verified)
  }

  return {
    async issue({ revision }, name) {
      if (sign === undefined) throw new GrpcError('grpc/unknown', 'auth: token signing attempted with verify-only key')
      const claims = { name, revision, startMs: 0, endMs: Math.ceil((nowMs() + ttlMs) / 1000) * 1000 }
      const token = await sign(claims)
      remember(token, claims)
      return token
    },
    prepare(call) {
      const token = tokenOf(call)
      if (!token || verified.has(token) || token.length > tokenLengthMax) return undefined
      return queue(call, async () => remember(token, verified.get(token) ?? (await verify(token))))
    },
    userOf({ revision, users }, token, mayExpire) {
      const claims = verified.get(token)
      const user = claims && users.get(claims.name)
      if (claims === undefined || user === undefined) return undefined
      if (mayExpire && !(claims.startMs <= nowMs() && nowMs() < claims.endMs)) return undefined
      if (claims.revision >= revision) claims.hash = user.hash
      // An open stream outlives changes of other users, but not a new password of its own.
      else if (mayExpire || claims.hash !== user.hash) return undefined
      return claims.name
    },
  }
}
