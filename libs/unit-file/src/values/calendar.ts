/** Parses the calendar expressions of `OnCalendar=` as systemd 252 does. Rules: docs/rules/unit-files.md §3.2. */
import { tryOrUndefined } from '@cluster/prelude'
import { wordList } from '../syntax/words.ts'

/** The values from `first` to `last`, in steps. Without `last` it goes on to the end of the field. */
type CalendarRange = { readonly first: number; readonly last?: number | undefined; readonly step: number }

/** The values that one field of a date or time may have. */
export type CalendarField = readonly CalendarRange[]

/** A parsed calendar expression. Fractions of a second are dropped. */
export type CalendarSpec = Readonly<Record<'year' | 'month' | 'day' | 'hour' | 'minute' | 'second', CalendarField>> & {
  /** 0 is Monday. */
  readonly weekday: CalendarField
  /** `~`: day 1 is the last day of the month. */
  readonly isFromMonthEnd: boolean
  /** Absent: the machine's own. */
  readonly zone: string | undefined
}

const shorthands: ReadonlyMap<string, string> = new Map(
  Object.entries({
    minutely: '*:*',
    hourly: '*:00',
    daily: '00:00',
    weekly: 'Mon',
    monthly: '*-01',
    quarterly: '01,04,07,10-01',
    'yearly annually anually': '01-01',
    'biannually bi-annually semiannually semi-annually': '01,07-01',
  }).flatMap(([names, expression]) => wordList(names).map((name) => [name, expression] as const)),
)

const weekdays = 'mon monday tue tuesday wed wednesday thu thursday fri friday sat saturday sun sunday'.split(' ')

type Bounds = { readonly min: number; readonly max: number }
const years: Bounds = { min: 1970, max: 2199 }
const months: Bounds = { min: 1, max: 12 }
const days: Bounds = { min: 1, max: 31 }
const hours: Bounds = { min: 0, max: 23 }
const minutes: Bounds = { min: 0, max: 59 }
const seconds: Bounds = { min: 0, max: 60 }

/** Whether a text is a calendar expression. */
export const isCalendarExpression = (text: string): boolean => /^@\d+$/.test(text) || parseCalendar(text) !== undefined

/** Parses `[weekdays] [date] [time] [zone]` or a shorthand word; `undefined` for any other text, also for `@seconds`. */
export function parseCalendar(text: string): CalendarSpec | undefined {
  let parts = [...wordList(text)]
  const zone = parts.length > 1 && isTimeZone(parts.at(-1) ?? '') ? parts.pop() : undefined
  if (parts.length === 0) return undefined
  if (parts.length === 1) parts = [shorthands.get(parts.join().toLowerCase()) ?? parts.join()]
  const take = <Value>(parse: (part: string) => Value | undefined, absent: string): Value | undefined => {
    const given = parse(parts[0] ?? '')
    if (given !== undefined) parts.shift()
    return given ?? parse(absent)
  }
  const [weekday, date, time] = [take(parseWeekdays, 'mon..sun'), take(parseDate, '*-*-*'), take(parseTime, '00:00')]
  return parts.length === 0 && weekday && date && time ? { weekday, ...date, ...time, zone } : undefined
}

/** The names of the time zone database that look like abbreviations. `Intl` also knows others, such as `PST`. */
const shortZoneNames = /^(?:[Uu][Tt][Cc]|UCT|GMT|[CEMW]ET|[EHM]ST|PRC|RO[CK]|Cuba|Eire|Iran|Zulu)$/

/** Whether a zone is an abbreviation such as `CEST`, which systemd accepts only on a machine in that zone. */
export const isLocalZoneName = (zone: string): boolean => /^[A-Za-z]{3,4}$/.test(zone) && !shortZoneNames.test(zone)

/** A name must be in the time zone database, unless it is an abbreviation. */
function isTimeZone(text: string): boolean {
  if (/^[A-Z]{3,4}$/.test(text) || shortZoneNames.test(text)) return true
  if (!/^[A-Z][\w+-]+(?:\/[A-Z][\w+-]+)*$/.test(text)) return false
  const known = tryOrUndefined(() => new Intl.DateTimeFormat('en', { timeZone: text }).resolvedOptions().timeZone)
  // `Intl` ignores case, but systemd opens a file of this name. An alias resolves to another name, so its case is unknown.
  return known !== undefined && (known === text || known.toLowerCase() !== text.toLowerCase())
}

function parseWeekdays(text: string): CalendarField | undefined {
  const ranges = text
    .replace(/,$/, '')
    .split(',')
    .map((range) => range.split(/\.\.|-/).map((day) => weekdays.indexOf(day.toLowerCase()) >> 1))
  if (ranges.flat().includes(-1)) return undefined
  return ranges.map((range) => ({ first: range[0] ?? 0, last: range.at(-1), step: 1 }))
}

function parseDate(text: string) {
  const [, yearText = '*', monthText = '', separator, dayText = ''] =
    /^(?:([^-~]+)-)?([^-~]+)([-~])([^-~]+)$/.exec(text) ?? []
  const year = parseField(yearText.replaceAll(/(?<![/\d])\d+/g, fullYear), years)
  const [month, day] = [parseField(monthText, months), parseField(dayText, days)]
  return year && month && day && { year, month, day, isFromMonthEnd: separator === '~' && dayText !== '*' }
}

/** Expands a two-digit year: 0 to 69 mean 20xx, and 70 to 99 mean 19xx. */
function fullYear(digits: string): string {
  const year = Number(digits)
  return String(year < 70 ? year + 2000 : year < 100 ? year + 1900 : year)
}

function parseTime(text: string) {
  const [hourText = '', minuteText = '', secondText = '00', ...more] = text.split(':')
  const [hour, minute] = [parseField(hourText, hours), parseField(minuteText, minutes)]
  const second = parseField(secondText.replaceAll(/(\d)\.\d+/g, '$1'), seconds)
  return more.length === 0 ? hour && minute && second && { hour, minute, second } : undefined
}

/** Parses a list of values, ranges and steps: `*`, `1,5`, `1..5`, `0/15`. */
function parseField(text: string, { min, max }: Bounds): CalendarField | undefined {
  const ranges = text.split(',').map((link): CalendarRange | undefined => {
    const [isValid, from, to, by] = /^(?:\*|(\d+)(?:\.\.(\d+))?)(?:\/(\d+))?$/.exec(link) ?? []
    const [first, last, step] = [Number(from ?? min), Number(to ?? from ?? max), Number(by ?? 1)]
    if (isValid === undefined || step === 0 || first < min || last > max || first > last) return undefined
    const isOpen = to === undefined && (from === undefined || by !== undefined)
    return { first, last: isOpen ? undefined : last - ((last - first) % step), step }
  })
  return ranges.every((range) => range !== undefined) ? ranges : undefined
}
