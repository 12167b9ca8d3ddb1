/** Who changed what through the API, and who was refused: one JSON object a line, in files of limited size. */
import { appendFileSync, existsSync, lstatSync, renameSync } from 'node:fs'
import { type AuditEntry, isAccessDenied } from '@cluster/fleet'
import { type Clock, describeError, excerpt, type Logger } from '@cluster/prelude'

/** Of one user, or of all strangers together. Whoever is refused could else push all other lines out. */
const refusalsPerMinuteMax = 60
/** A rule may repeat the name of a unit, as it was sent. */
const ruleLengthMax = 300

/** A full file becomes `NAME.1`, that one `NAME.2`, and so on. The last one is dropped. */
const sizeBytesMax = 10 * 2 ** 20
const olderFilesMax = 9

/** Links, pipes and devices belong to whoever has put them there. */
function rotateIfFull(path: string, comingBytes: number): void {
  const file = lstatSync(path, { throwIfNoEntry: false })
  if (file?.isFile() !== true || file.size + comingBytes <= sizeBytesMax) return
  for (let age = olderFilesMax; age > 0; age--) {
    const younger = age === 1 ? path : `${path}.${age - 1}`
    if (existsSync(younger)) renameSync(younger, `${path}.${age}`)
  }
}

/** Trouble with the file is said once, until it is over. Requests are answered all the same. */
export function createAuditLog(path: string, clock: Pick<Clock, 'nowMs'>, log: Logger): (entry: AuditEntry) => void {
  let isFailing = false
  let minute = 0
  /** By user, in this minute. */
  const refusals = new Map<string, number>()

  const write = (fields: object): void => {
    const line = JSON.stringify({ time: new Date(clock.nowMs()).toISOString(), ...fields })
    try {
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
