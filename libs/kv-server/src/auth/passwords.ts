/**
 * Passwords and their bcrypt hashes. Hashing takes about 60 ms of processor time, so it runs in its own thread. A
 * correct password is cached until its hash changes.
 *
 * An unauthenticated client can cause only little hashing, and cannot find out which users exist. One address may have
 * at most four pending checks per user, and addresses are served round-robin. An unknown user name causes no hashing,
 * and is refused after the same delay as a known one.
 */
import { hash as digestOf } from 'node:crypto'
import type { Exchange } from '@cluster/http'
import type { ByteString } from '@cluster/prelude'
import { systemTimers, type Timers } from '@cluster/replica/internal'
import { createPasswordCheckQueue } from './password-check-queue.ts'
import { createAuthFailureThrottle } from './refusal-queue.ts'

/** Hashes passwords and compares them with hashes. Passwords are bytes, one character each. */
export interface PasswordHasher {
  /**
   * A new hash, salted.
   *
   * @throws KvServerError `kv-server/too-many-passwords`, `kv-server/thread-died`, `kv-server/closed`
   */
  hash(password: ByteString): Promise<string>
  /** Whether the password matches the hash; false for a malformed hash. Throws as `hash`. */
  verify(password: ByteString, hash: string): Promise<boolean>
}

/** `unchecked`: too many checks are pending for this user, or the hashing thread has ended. */
export type PasswordCheckResult = 'right' | 'wrong' | 'unchecked'

/** The client that sent a password. Its address is read only if the password has to be hashed. */
export type LoginClient = Pick<Exchange, 'peer'>

export interface PasswordChecker {
  /**
   * Calls back exactly once: in the same turn if the password is cached as correct, otherwise after the check.
   *
   * @param hash undefined if the user does not exist
   */
  check(
    user: ByteString,
    password: ByteString,
    hash: string | undefined,
    source: LoginClient,
    settle: (finding: PasswordCheckResult) => void,
  ): void
}

export type PasswordCheckerOptions = {
  readonly hasher: PasswordHasher
  /** A random key for this process, so that the cached digests are useless elsewhere. */
  readonly digestKey: Uint8Array
  /** The maximum number of users whose correct password is cached. */
  readonly usersMax?: number
  readonly timers?: Pick<Timers, 'after'>
  readonly monotonicMs?: () => number
  /** Called for each password that was wrong, or was not checked because too many checks are pending. */
  readonly onRefusal?: (finding: Exclude<PasswordCheckResult, 'right'>, address: string) => void
  /** Called with the error when a password could not be checked. */
  readonly onFailure?: (error: unknown) => void
}

/** The maximum number of different passwords that one address may have pending for one user. */
const atOnceMax = 4

/**
 * The number of checks handed to the hasher at once: enough to keep its thread busy, and few enough not to delay the
 * hashing of a new password.
 */
const comparedAtOnce = 2

/** Bounds for the delay before a failed login is answered: longer than a hash takes, shorter than client timeouts. */
const refusalMs = { min: 300, max: 800 }

type Check = {
  readonly password: ByteString
  readonly hash: string
  readonly finish: (finding: PasswordCheckResult) => void
}

/** Creates a checker that caches correct passwords as digests. Identical concurrent checks share one bcrypt call. */
export function createPasswordChecker(options: PasswordCheckerOptions): PasswordChecker {
  const { hasher, digestKey, usersMax = 4096, timers = systemTimers, monotonicMs = () => performance.now() } = options
  const { onRefusal = () => {}, onFailure = () => {} } = options
  // Cached passwords are SHA-256 digests with this secret prefix. They are never exposed, so a slower HMAC is needless.
  const key = Buffer.from(digestKey).toString('hex')
  const known = new Map<ByteString, string>()
  const waiting = new Map<string, ((finding: PasswordCheckResult) => void)[]>()
  /** The number of pending checks for each address and user. */
  const openCounts = new Map<string, number>()
  const line = createPasswordCheckQueue<Check>()
  const answerLater = createAuthFailureThrottle({ timers, monotonicMs })
  let comparedNow = 0
  let lastHashMs = 0

  const remember = (user: ByteString, digest: string): void => {
    known.delete(user)
    known.set(user, digest)
    // Evicts the oldest cached password.
    for (const oldest of known.keys()) {
      if (known.size <= usersMax) break
      known.delete(oldest)
    }
  }

  /** A refusal takes the same time whether or not a hash was computed, so it does not reveal if the user exists. */
  const refuse = (beganMs: number, settle: () => void): void =>
    answerLater(beganMs + Math.min(refusalMs.max, Math.max(refusalMs.min, 2 * lastHashMs)), settle)

  const compareNext = (): void => {
    while (comparedNow < comparedAtOnce) {
      const check = line.next()
      if (check === undefined) return
      comparedNow += 1
      const { password, hash, finish } = check
      const askedMs = monotonicMs()
      const end = (finding: PasswordCheckResult): void => {
        comparedNow -= 1
        lastHashMs = monotonicMs() - askedMs
        compareNext()
        finish(finding)
      }
      hasher.verify(password, hash).then(
        (isRight) => end(isRight ? 'right' : 'wrong'),
        (error: unknown) => {
          onFailure(error)
          end('unchecked')
        },
      )
    }
  }

  return {
    check(user, password, hash, source, settle) {
      // The digest includes the stored hash, so a password change invalidates the cache.
      const digested = `${key}${user.length}:${password.length}:${user}${password}${hash ?? ''}`
      const digest = digestOf('sha256', digested, 'base64')
      if (known.get(user) === digest) return settle('right')
      const others = waiting.get(digest)
      if (others !== undefined) {
        others.push(settle)
        return
      }
      const beganMs = monotonicMs()
      const address = source.peer.kind === 'tcp' ? source.peer.address : 'unix'
      const opener = `${address} ${user}`
      const openCount = openCounts.get(opener) ?? 0
      if (openCount >= atOnceMax) {
        onRefusal('unchecked', address)
        return refuse(beganMs, () => settle('unchecked'))
      }
      openCounts.set(opener, openCount + 1)
      waiting.set(digest, [settle])

      const settleAll = (finding: PasswordCheckResult): void => {
        const left = (openCounts.get(opener) ?? 1) - 1
        if (left === 0) openCounts.delete(opener)
        else openCounts.set(opener, left)
        const settles = waiting.get(digest) ?? []
        waiting.delete(digest)
        for (const each of settles) each(finding)
      }
      const finish = (finding: PasswordCheckResult): void => {
        if (finding === 'right') remember(user, digest)
        if (finding === 'wrong') {
          onRefusal(finding, address)
          refuse(beganMs, () => settleAll(finding))
        } else settleAll(finding)
      }
      if (hash === undefined) finish('wrong')
      else {
        line.enter(address, user, { password, hash, finish })
        compareNext()
      }
    },
  }
}
