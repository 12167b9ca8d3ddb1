/** Who changed what through the API, and who was refused: one JSON object a line, in a file that can be rotated at any time. */
import { appendFileSync } from 'node:fs'
import { type AuditEntry, isRefusal } from '@cluster/fleet'
import { type Clock, describeError, excerpt, type Logger } from '@cluster/prelude'

/** Of one user, or of all strangers together. Whoever is refused could else fill the disk. */
const refusalsPerMinuteMax = 60

/** Trouble with the file is said once, until it is over. Requests are answered all the same. */
export function createAuditLog(path: string, clock: Pick<Clock, 'nowMs'>, log: Logger): (entry: AuditEntry) => void {
  let isFailing = false
  let minute = 0
  /** By user, in this minute. */
  const refusals = new Map<string, number>()

  const write = (fields: object): void => {
    const line = JSON.stringify({ time: new Date(clock.nowMs()).toISOString(), ...fields })
    try {
      appendFileSync(path, `${line}\n`, { mode: 0o600 })
      isFailing = false
    } catch (error) {
      if (!isFailing) log.error('the audit log cannot be written', { path, error: describeError(error).join(': ') })
      isFailing = true
    }
  }
  const countRefusal = (user: string): number => {
    const now = Math.floor(clock.nowMs() / 60_000)
    if (now !== minute) refusals.clear()
    minute = now
    const count = (refusals.get(user) ?? 0) + 1
    refusals.set(user, count)
    return count
  }
  return (entry) => {
    const { user, status } = entry
    if (!isRefusal(status)) return write(entry)
    const count = countRefusal(user)
    if (count <= refusalsPerMinuteMax) write({ ...entry, path: excerpt(entry.path) })
    else if (count === refusalsPerMinuteMax + 1) write({ user, status, leftOut: 'all further refusals of this minute' })
  }
}
