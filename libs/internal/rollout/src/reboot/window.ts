/** A maintenance window in local time, such as `Sun 03:00 2h`: the form of locksmith's window, in one line. */
import { parseGoDuration } from '@cluster/go-text'
import { err, ok, type Result } from '@cluster/prelude'

/** A weekly period in which reboots may begin, from `parseRebootWindow`. */
export type RebootWindow = {
  /** The days on which it opens; 0 is Sunday. */
  readonly weekdays: readonly number[]
  /** When it opens, in milliseconds after midnight. */
  readonly startMs: number
  readonly lengthMs: number
}

const dayMs = 86_400_000
const weekdayNames = ['sunday', 'monday', 'tuesday', 'wednesday', 'thursday', 'friday', 'saturday']

/** Parses `[DAY[,DAY…]] HH:MM LENGTH`. Without days it opens daily. The error says what is expected. */
export function parseRebootWindow(text: string): Result<RebootWindow, string> {
  const [, days, hours, minutes, length] = /^(?:(\S+)\s+)?(\d{1,2}):(\d\d)\s+(\S+)$/.exec(text.trim()) ?? []
  if (length === undefined) return err('expected [DAY] HH:MM LENGTH, such as "Sun 03:00 2h" or "03:00 1h30m"')
  if (Number(hours) > 23 || Number(minutes) > 59) return err('expected a time from 00:00 to 23:59')
  const weekdays = (days?.toLowerCase().split(',') ?? weekdayNames).map((day) =>
    weekdayNames.findIndex((name) => day === name || day === name.slice(0, 3)),
  )
  if (weekdays.includes(-1)) return err('expected days such as Sun or Sat,Sun')
  const lengthMs = parseGoDuration(length) ?? 0
  if (lengthMs < 60_000 || lengthMs > 7 * dayMs) return err('expected a length from 1m to 168h, such as 1h30m')
  return ok({ weekdays, startMs: (Number(hours) * 60 + Number(minutes)) * 60_000, lengthMs })
}

/**
 * The occurrence of the window that is open at `nowMs`, or else the next one. Times are milliseconds since 1970.
 *
 * @param utcOffsetMsAt how far local time is ahead of UTC at a time
 */
export function currentOrNextWindow(
  { weekdays, startMs, lengthMs }: RebootWindow,
  nowMs: number,
  utcOffsetMsAt: (atMs: number) => number,
): { readonly opensAtMs: number } {
  const offsetMs = utcOffsetMsAt(nowMs)
  for (let day = Math.floor((nowMs + offsetMs) / dayMs) - 8; ; day++) {
    const localMs = day * dayMs + startMs
    const opensAtMs = localMs - utcOffsetMsAt(localMs - offsetMs)
    // 1 January 1970 was a Thursday.
    const weekday = (((day + 4) % 7) + 7) % 7
    if (weekdays.includes(weekday) && nowMs < opensAtMs + lengthMs) return { opensAtMs }
  }
}
