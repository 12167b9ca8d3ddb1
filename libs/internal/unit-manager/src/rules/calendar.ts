/** When does an `OnCalendar=` expression elapse next? Rules: systemd.time(7). */
import { type CalendarField, type CalendarSpec, parseCalendar } from '@cluster/unit-file/internal'

const dayMs = 86_400_000
const yearMax = 2199

/**
 * The first time after `afterMs` that matches, in milliseconds since the Unix epoch; `undefined` if there is none, or if the
 * expression or its time zone is unknown. A local time that a change of the clocks skips does not match, and one that it
 * repeats matches once.
 */
export function nextCalendarTime(expression: string, afterMs: number): number | undefined {
  if (/^@\d+$/.test(expression)) {
    const atMs = Number(expression.slice(1)) * 1000
    return atMs > afterMs ? atMs : undefined
  }
  const spec = parseCalendar(expression)
  const offsetAt = spec && createZoneOffset(spec.zone)
  if (spec === undefined || offsetAt === undefined) return undefined
  for (
    let wallMs = nextMatch(spec, afterMs + offsetAt(afterMs));
    wallMs !== undefined;
    wallMs = nextMatch(spec, wallMs)
  ) {
    const localMs = wallMs
    const instants = [localMs - dayMs, localMs + dayMs].map((nearMs) => localMs - offsetAt(nearMs))
    const atMs = instants.find((each) => each + offsetAt(each) === localMs)
    if (atMs !== undefined && atMs > afterMs) return atMs
  }
  return undefined
}

/** Whether this computer knows the time zone of an expression. */
export const hasKnownTimeZone = (expression: string): boolean =>
  createZoneOffset(parseCalendar(expression)?.zone) !== undefined

/** The next match on a clock without a zone. Both times are the clock's reading, counted as if it were UTC. */
function nextMatch(spec: CalendarSpec, afterMs: number): number | undefined {
  const at = new Date(Math.floor(afterMs / 1000) * 1000 + 1000)
  while (at.getUTCFullYear() <= yearMax) {
    const [year, month] = [at.getUTCFullYear(), at.getUTCMonth()]
    if (!has(spec.year, year)) at.setTime(Date.UTC(year + 1, 0))
    else if (!has(spec.month, month + 1)) at.setTime(Date.UTC(year, month + 1))
    else if (!hasDay(spec, at) || !has(spec.weekday, (at.getUTCDay() + 6) % 7)) at.setUTCHours(24, 0, 0)
    else if (!has(spec.hour, at.getUTCHours())) at.setUTCMinutes(60, 0)
    else if (!has(spec.minute, at.getUTCMinutes())) at.setUTCSeconds(60)
    else if (!has(spec.second, at.getUTCSeconds())) at.setUTCSeconds(at.getUTCSeconds() + 1)
    else return at.getTime()
  }
  return undefined
}

const has = (field: CalendarField, value: number): boolean =>
  field.some(({ first, last = Infinity, step }) => value >= first && value <= last && (value - first) % step === 0)

function hasDay({ day, isFromMonthEnd }: CalendarSpec, at: Date): boolean {
  if (!isFromMonthEnd) return has(day, at.getUTCDate())
  const end = new Date(Date.UTC(at.getUTCFullYear(), at.getUTCMonth() + 1, 0)).getUTCDate() + 1
  // Steps go forward in time: `~7/1` is the last seven days.
  const forward = day.map(({ first, last, step }) => ({
    first: end - (last ?? first),
    last: last && end - first,
    step,
  }))
  return has(forward, at.getUTCDate())
}

/** The function from a time to the zone's distance from UTC, in milliseconds; `undefined` for an unknown zone. */
function createZoneOffset(timeZone: string | undefined): ((atMs: number) => number) | undefined {
  if (timeZone === undefined) return (atMs) => -new Date(atMs).getTimezoneOffset() * 60_000
  if (timeZone === 'UTC') return () => 0
  try {
    const format = new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'longOffset' })
    return (atMs) => {
      const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d\d):(\d\d)/.exec(format.format(atMs)) ?? []
      return (sign === '-' ? -60_000 : 60_000) * (Number(hours) * 60 + Number(minutes))
    }
  } catch {
    return undefined
  }
}
