/**
 * Passwords of the API's users, and limits on failed logins. Failures count for the address and for the user. Whoever has logged
 * in from an address before is slowed down only by failures for him from there, so strangers cannot lock him out.
 */
import { hash as digestOf, randomBytes, scrypt, timingSafeEqual } from 'node:crypto'
import { createFailedLogins, sourceOf } from '@cluster/auth'

export type Login = 'right' | 'wrong' | { readonly waitMs: number }

export type PasswordAttempt = {
  readonly address: string
  readonly user: string
  readonly password: Buffer
  /** Changes with the password. Undefined: there is no such user, or he has none. */
  readonly passwordId: string | undefined
}

export type Logins = {
  readonly tryPassword: (attempt: PasswordAttempt) => Promise<Login>
  /** Counts a wrong token. A right one is never held up: nobody guesses 256 bits. */
  readonly refuseToken: (address: string) => Exclude<Login, 'right'>
}

export type LoginsOptions = {
  /** Slow. It must take as long without a password as with one. */
  readonly compare: (attempt: PasswordAttempt) => Promise<boolean>
  readonly monotonicMs: () => number
}

const waitingMax = 32
const knownMax = 1024

export function createLogins({ compare, monotonicMs }: LoginsOptions): Logins {
  const failed = createFailedLogins()
  const secret = randomBytes(32)
  /** Digests of right passwords, by address and password ID. */
  const known = new Map<string, string>()
  let line: Promise<unknown> = Promise.resolve()
  let waiting = 0

  const heldUp = (keys: readonly string[]): { readonly waitMs: number } | undefined => {
    const waitMs = failed.waitMs(keys, monotonicMs())
    return waitMs > 0 ? { waitMs } : undefined
  }
  const wrong = (keys: readonly string[]): 'wrong' => {
    failed.add(keys, monotonicMs())
    return 'wrong'
  }

  return {
    refuseToken(address) {
      const keys = [`from ${sourceOf(address)}`]
      return heldUp(keys) ?? wrong(keys)
    },
    async tryPassword(attempt) {
      const source = `from ${sourceOf(attempt.address)}`
      const [pair, keys] = [`${source} with ${attempt.passwordId}`, [source, `as ${digestOf('sha256', attempt.user)}`]]
      const digest = digestOf('sha256', Buffer.concat([secret, attempt.password]))
      const withoutHash = (): Login | undefined => {
        if (!known.has(pair)) return heldUp(keys)
        return heldUp([pair]) ?? (known.get(pair) === digest ? 'right' : wrong([pair, ...keys]))
      }
      const withHash = async (): Promise<Login> => {
        if (!(await compare(attempt))) return wrong(keys)
        const [oldest = ''] = known.set(pair, digest).keys()
        if (known.size > knownMax) known.delete(oldest)
        return 'right'
      }
      const quick = withoutHash()
      if (quick !== undefined || waiting >= waitingMax) return quick ?? { waitMs: 1000 }
      // One at a time: guesses that come together are counted one by one, and Node's other threads stay free for files.
      waiting += 1
      const turn = line.then(() => withoutHash() ?? withHash())
      line = Promise.allSettled([turn]).then(() => {
        waiting -= 1
      })
      return await turn
    },
  }
}

/** One of the settings that OWASP recommends, written as a PHC string. */
const scheme = '$scrypt$ln=15,r=8,p=3$'
const cost = { N: 2 ** 15, r: 8, p: 3, maxmem: 64 * 1024 * 1024 }

export async function hashPassword(password: Buffer, salt: Buffer = randomBytes(18)): Promise<string> {
  const key = await new Promise<Buffer>((resolve, reject) =>
    scrypt(password, salt, 33, cost, (error, made) => (error === null ? resolve(made) : reject(error))),
  )
  return `${scheme}${salt.toString('base64')}$${key.toString('base64')}`
}

/** False for what is no hash of ours, after the same work. */
export async function isPasswordOf(hash: string, password: Buffer): Promise<boolean> {
  const made = await hashPassword(password, Buffer.from(hash.split('$')[3] ?? '', 'base64'))
  return timingSafeEqual(digestOf('sha256', made, 'buffer'), digestOf('sha256', hash, 'buffer'))
}
