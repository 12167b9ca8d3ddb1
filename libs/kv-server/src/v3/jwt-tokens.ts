/**
 * Auth tokens as JSON Web Tokens. As in etcd, use does not extend one, and any change of users or roles ends it; its client
 * then logs in again. A signature is verified once, before the call is admitted, so that access checks stay synchronous.
 */
import { etcdError } from '@cluster/etcd-api'
import { GrpcError } from '@cluster/grpc'
import { createSerialQueue, getOrCreate } from '@cluster/prelude/internal'
import type { JwtClaims, JwtCodec } from './settings.ts'
import { forgetOldest, type Tokens } from './tokens.ts'

/** Tokens are verified one at a time, because each takes a thread of Node's pool, which the store's files need too. */
const waitingMax = 10_000
const tokenLengthMax = 8192

/** @param nowMs the cluster time */
export function createJwtTokens(nowMs: () => number, { sign, verify, ttlMs }: JwtCodec): Tokens {
  /** `hash` is the user's password hash when the token was last current. */
  const verified = new Map<string, JwtClaims & { hash?: string | undefined }>()
  const pending = new Map<string, Promise<void>>()
  const enqueue = createSerialQueue()

  async function remember(token: string): Promise<void> {
    const claims = await verify(token)
    pending.delete(token)
    if (claims === undefined) return
    verified.set(token, claims)
    forgetOldest(verified)
  }

  return {
    issue: ({ revision }, name) => {
      if (sign !== undefined) return sign({ name, revision, endMs: nowMs() + ttlMs })
      throw new GrpcError('grpc/unknown', 'auth: token signing attempted with verify-only key')
    },
    prepare(token) {
      if (token === '' || verified.has(token) || token.length > tokenLengthMax) return undefined
      if (pending.size >= waitingMax) throw etcdError('tooManyRequests')
      return getOrCreate(pending, token, () => enqueue(() => remember(token)))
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
