/** The one-time codes of links, and the keys for which a page trades them. */
import { hash, randomBytes } from 'node:crypto'

const codeLifeMs = 120_000
const keyLifeMs = 12 * 3_600_000

/** `reused`: the code had been traded before, so somebody else may have it. Its session has ended. */
export type Redemption = { readonly kind: 'key'; readonly key: string } | { readonly kind: 'reused' | 'invalid' }

export type ConsoleSessions = {
  readonly createCode: () => string
  readonly redeem: (code: string) => Redemption
  /** A signal that fires when the key's session is found to have ended; `undefined` if the key is not valid. */
  readonly find: (key: string) => AbortSignal | undefined
}

type Session = { readonly expiresAtMs: number; readonly ended: AbortController }

/** @param nowMs wall-clock time, because a monotonic clock stands still while a laptop sleeps */
export function createConsoleSessions(nowMs: () => number): ConsoleSessions {
  // Secrets are looked up by their hashes, so that the time of a lookup reveals nothing about them.
  const codes = new Map<string, { readonly expiresAtMs: number; readonly session?: Session }>()
  const sessions = new Map<string, Session>()
  return {
    createCode() {
      const code = createSecret()
      codes.set(hash('sha256', code), { expiresAtMs: nowMs() + codeLifeMs })
      return code
    },
    redeem(code) {
      const entry = codes.get(hash('sha256', code))
      if (entry?.session !== undefined) {
        codes.delete(hash('sha256', code))
        entry.session.ended.abort()
        return { kind: 'reused' }
      }
      if (entry === undefined || nowMs() >= entry.expiresAtMs) return { kind: 'invalid' }
      const [key, session] = [createSecret(), { expiresAtMs: nowMs() + keyLifeMs, ended: new AbortController() }]
      codes.set(hash('sha256', code), { ...entry, session })
      sessions.set(hash('sha256', key), session)
      return { kind: 'key', key }
    },
    find(key) {
      const session = sessions.get(hash('sha256', key))
      if (session !== undefined && nowMs() >= session.expiresAtMs) session.ended.abort()
      return session?.ended.signal.aborted === false ? session.ended.signal : undefined
    },
  }
}

const createSecret = (): string => randomBytes(32).toString('base64url')
