/** Parses the value of `--since`, in the forms that journalctl accepts. */
import { parseTimeSpan } from '@cluster/unit-file/internal'

/**
 * The time that `now`, `today`, `yesterday`, `2h`, `2 hours ago`, `02:10`, `2026-01-02 02:10` or an RFC 3339 time names,
 * in milliseconds since the Unix epoch; `undefined` for any other text. A time without a zone is local, and a time of day that is
 * still to come is that of yesterday.
 */
export function parseSince(text: string, nowMs: number): number | undefined {
  if (text === 'now') return nowMs
  const [, day, hours = '0', minutes = '0', seconds = '0'] =
    /^(?:(today|yesterday|\d{4}-\d\d-\d\d)[ T]?)?(?:([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d))?)?$/.exec(text) ?? []
  if (day !== undefined || /^([01]?\d|2[0-3])(:[0-5]\d){1,2}$/.test(text)) {
    const isDate = day !== undefined && /^\d/.test(day)
    const date = new Date(isDate ? `${day}T12:00` : nowMs)
    if (isDate && date.getDate() !== Number(day.slice(-2))) return undefined
    date.setHours(Number(hours), Number(minutes), Number(seconds), 0)
    if (day === 'yesterday' || (day === undefined && date.getTime() > nowMs)) date.setDate(date.getDate() - 1)
    return date.getTime()
  }
  if (/^\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)$/.test(text)) return Date.parse(text) || undefined
  const microseconds = /[a-z]/.test(text) ? parseTimeSpan(text.replace(/^-| ago$/, '')) : undefined
  return typeof microseconds === 'bigint' ? nowMs - Number(microseconds / 1000n) : undefined
}
