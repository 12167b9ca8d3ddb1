/** The audit log of changes and denied requests: one JSON object per line, in files that are rotated by size. */
import { appendFileSync, existsSync, lstatSync, renameSync } from 'node:fs'
import { dirname } from 'node:path'
import { type AuditEntry, isAccessDenied } from '@cluster/fleet'
import { ensureDirectory } from '@cluster/fs'
import { type Clock, describeError, excerpt, type Logger } from '@cluster/prelude'

/**
 * Limit on logged denials per user, and for all unauthenticated clients together. Without it, denied requests could
 * rotate all other entries out of the log.
 */
const refusalsPerMinuteMax = 60
/** The reason for an access decision is cut to this length, because it may contain a unit name from the request. */
const ruleLengthMax = 300

/** A file of this size is renamed to `NAME.1`, the previous `NAME.1` to `NAME.2`, and so on. The oldest is deleted. */
const sizeBytesMax = 10 * 2 ** 20
const olderFilesMax = 9

/** Only regular files are rotated. Symbolic links, pipes and devices are left to the operator. */
function rotateIfFull(path: string, comingBytes: number): void {
  const file = lstatSync(path, { throwIfNoEntry: false })
  if (file?.isFile() !== true || file.size + comingBytes <= sizeBytesMax) return
  for (let age = olderFilesMax; age > 0; age--) {
    const younger = age === 1 ? path : `${path}.${age - 1}`
    if (existsSync(younger)) renameSync(younger, `${path}.${age}`)
  }
}

/**
 * Returns the function that writes an entry. A write error is logged once until a write succeeds again, and never fails
 * the request.
 */
export function createAuditLog(path: string, clock: Pick<Clock, 'nowMs'>, log: Logger): (entry: AuditEntry) => void {
  let isFailing = false
  let minute = 0
  /** The number of denied requests per user in the current minute. */
  const refusals = new Map<string, number>()

  const write = (fields: object): void => {
    const line = JSON.stringify({ time: new Date(clock.nowMs()).toISOString(), ...fields })
    try {
      ensureDirectory(dirname(path), 0o700)
      rotateIfFull(path, Buffer.byteLength(line) + 1)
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
    if (!isAccessDenied(status)) return write(entry)
    const count = countRefusal(user)
    if (count <= refusalsPerMinuteMax)
      write({
        ...entry,
        method: excerpt(entry.method),
        path: excerpt(entry.path),
        rule: entry.rule.slice(0, ruleLengthMax),
      })
    else if (count === refusalsPerMinuteMax + 1) write({ user, status, leftOut: 'all further refusals of this minute' })
  }
}
