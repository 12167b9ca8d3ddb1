/** Formats times as Go does. Times are Unix milliseconds; the zone is an offset from UTC in minutes. */

const msPerDay = 86_400_000
const two = (value: number): string => (value < 10 ? `0${value}` : `${value}`)

/**
 * RFC 3339 with trailing zeros of the fraction trimmed: `2026-11-21T05:32:48.25+01:00`; UTC is `Z`. Avoids `Date`,
 * which is twice as slow, because the store formats a time for every key with a TTL.
 */
export function renderGoTime(timeMs: number, zoneMinutes: number): string {
  let wholeMs = Math.floor(timeMs)
  let nanoseconds = Math.round((timeMs - wholeMs) * 1e6)
  if (nanoseconds === 1_000_000) {
    wholeMs++
    nanoseconds = 0
  }
  wholeMs += zoneMinutes * 60_000
  const days = Math.floor(wholeMs / msPerDay)
  const msOfDay = wholeMs - days * msPerDay
  const seconds = Math.floor(msOfDay / 1000)
  nanoseconds += (msOfDay - seconds * 1000) * 1_000_000
  const fraction = nanoseconds === 0 ? '' : `.${nanoseconds.toString().padStart(9, '0').replace(/0+$/, '')}`
  const clock = `${two(Math.floor(seconds / 3600))}:${two(Math.floor(seconds / 60) % 60)}:${two(seconds % 60)}`
  return `${renderDay(days)}T${clock}${fraction}${renderZone(zoneMinutes)}`
}

/** The timestamp at the start of a log line: `2026-11-21 05:32:48.250000`. */
export const renderGoLogTime = (timeMs: number, zoneMinutes: number): string =>
  `${local(timeMs, zoneMinutes).slice(0, 23).replace('T', ' ')}000`

// biome-ignore lint/style/noRestrictedGlobals: writes a time that is given, reads no clock
const local = (timeMs: number, zoneMinutes: number): string => new Date(timeMs + zoneMinutes * 60_000).toISOString()

function renderZone(minutes: number): string {
  if (minutes === 0) return 'Z'
  const size = Math.abs(minutes)
  return `${minutes < 0 ? '-' : '+'}${two(Math.floor(size / 60))}:${two(size % 60)}`
}

/** Formats days since 1970 as `YYYY-MM-DD`, with Howard Hinnant's `civil_from_days` algorithm. */
function renderDay(daysSince1970: number): string {
  const days = daysSince1970 + 719_468
  const era = Math.floor(days / 146_097)
  const dayOfEra = days - era * 146_097
  const yearOfEra = Math.floor(
    (dayOfEra - Math.floor(dayOfEra / 1460) + Math.floor(dayOfEra / 36_524) - Math.floor(dayOfEra / 146_096)) / 365,
  )
  const dayOfYear = dayOfEra - (365 * yearOfEra + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100))
  const shiftedMonth = Math.floor((5 * dayOfYear + 2) / 153)
  const day = dayOfYear - Math.floor((153 * shiftedMonth + 2) / 5) + 1
  const month = shiftedMonth < 10 ? shiftedMonth + 3 : shiftedMonth - 9
  const year = yearOfEra + era * 400 + (month <= 2 ? 1 : 0)
  return `${year.toString().padStart(4, '0')}-${two(month)}-${two(day)}`
}
