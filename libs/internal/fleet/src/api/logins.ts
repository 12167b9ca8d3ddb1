/**
 * Password checks and rate limiting of failed logins. A failure counts against the address and against the user. A user
 * who has logged in from an address before is throttled there only by failures for that pair, so an attacker elsewhere
 * cannot lock the user out.
 */

import { createFailedLoginTracker, rateLimitKeyForAddress } from '@cluster/auth/internal'
import { createSerialQueue } from '@cluster/prelude'
import { nodeCrypto } from './node-crypto.ts'

export type LoginResult = 'right' | 'wrong' | { readonly waitMs: number }

export type PasswordAttempt = {
  readonly address: string
  readonly user: string
  readonly password: Buffer
  /** Changes with the password; `undefined` if the user does not exist or has no password. */
  readonly passwordId: string | undefined
}

export type LoginLimiter = ReturnType<typeof createLoginLimiter>

export type LoginLimiterOptions = {
  /** The slow hash comparison. It must take equally long for a user without a password, to prevent user enumeration. */
  readonly compare: (attempt: PasswordAttempt) => Promise<boolean>
  readonly monotonicMs: () => number
}

const waitingMax = 32
const knownMax = 1024

export function createLoginLimiter({ compare, monotonicMs }: LoginLimiterOptions) {
  const failed = createFailedLoginTracker()
  const secret = crypto.getRandomValues(new Uint8Array(32))
  /** Cache of verified passwords, as salted digests, by address and password ID. */
  const known = new Map<string, string>()
  const enqueue = createSerialQueue()
  let waiting = 0

  const throttled = (keys: readonly string[]): { readonly waitMs: number } | undefined => {
    const waitMs = failed.waitMs(keys, monotonicMs())
    return waitMs > 0 ? { waitMs } : undefined
  }
  const wrong = (keys: readonly string[]): 'wrong' => {
    failed.add(keys, monotonicMs())
    return 'wrong'
  }

  return {
    /** Counts a wrong token. A correct token is never throttled, because 256 random bits cannot be guessed. */
    refuseToken(address: string): Exclude<LoginResult, 'right'> {
      const keys = [`from ${rateLimitKeyForAddress(address)}`]
      return throttled(keys) ?? wrong(keys)
    },
    async tryPassword(attempt: PasswordAttempt): Promise<LoginResult> {
      const source = `from ${rateLimitKeyForAddress(attempt.address)}`
      const pair = `${source} with ${attempt.passwordId}`
      const keys = [source, `as ${nodeCrypto().hash('sha256', attempt.user)}`]
      const digest = nodeCrypto().hash('sha256', Buffer.concat([secret, attempt.password]))
      const withoutHash = (): LoginResult | undefined => {
        if (!known.has(pair)) return throttled(keys)
        return throttled([pair]) ?? (known.get(pair) === digest ? 'right' : wrong([pair, ...keys]))
      }
      const withHash = async (): Promise<LoginResult> => {
        if (!(await compare(attempt))) return wrong(keys)
        const [oldest = ''] = known.set(pair, digest).keys()
        if (known.size > knownMax) known.delete(oldest)
        return 'right'
      }
      const quick = withoutHash()
      if (quick !== undefined || waiting >= waitingMax) return quick ?? { waitMs: 1000 }
      // Hash one password at a time: concurrent guesses are then counted in turn, and libuv's thread pool stays free
      // for file I/O.
      waiting += 1
      return await enqueue(() => withoutHash() ?? withHash()).finally(() => {
        waiting -= 1
      })
    },
  }
}

/** One of the scrypt settings that OWASP recommends, as the prefix of a PHC string. */
const scheme = '$scrypt$ln=15,r=8,p=3$'
const cost = { N: 2 ** 15, r: 8, p: 3, maxmem: 64 * 1024 * 1024 }

export async function hashPassword(password: Buffer, salt: Buffer = nodeCrypto().randomBytes(18)): Promise<string> {
  const key = await new Promise<Buffer>((resolve, reject) =>
    nodeCrypto().scrypt(password, salt, 33, cost, (error, made) => (error === null ? resolve(made) : reject(error))),
  )
  return `${scheme}${salt.toString('base64')}$${key.toString('base64')}`
}

/** Verifies a password in constant time. A malformed hash gives `false` after the same amount of work. */
export async function verifyPassword(hash: string, password: Buffer): Promise<boolean> {
  const made = await hashPassword(password, Buffer.from(hash.split('$')[3] ?? '', 'base64'))
  const digest = (text: string): Buffer => nodeCrypto().hash('sha256', text, 'buffer')
  return nodeCrypto().timingSafeEqual(digest(made), digest(hash))
}
