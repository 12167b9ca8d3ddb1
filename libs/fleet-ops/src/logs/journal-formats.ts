/** Formats log lines as journalctl does. */
import type { FleetLogLine, FleetMachine } from '@cluster/fleet-api'
import { escapeControlCharacters } from '@cluster/prelude'

/** A log line with its unit's name. */
export type UnitLogLine = FleetLogLine & { readonly unit: string }

/** Drops colours and escapes other control characters, so that a unit cannot control the reader's terminal. */
const shown = (message: string): string =>
  /[^ -~]/.test(message)
    ? message
        .replace(/\u001b\[[\d;]*m/g, '')
        .split('\n')
        .map(escapeControlCharacters)
        .join('\n')
    : message

const months = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec']

/** A machine whose log is printed. */
export type LogHost = { readonly id: string; readonly host: string }

export const findLogHost = (id: string, machines: readonly FleetMachine[]): LogHost => ({
  id,
  host: machines.find((machine) => machine.id === id)?.hostName ?? id.slice(0, 8),
})

/** journalctl's default format, `short`. */
export function formatJournalShort(
  { timeMs, message, program = 'unknown', pid }: UnitLogLine,
  { host }: LogHost,
): string {
  const time = new Date(timeMs)
  const two = (value: number): string => String(value).padStart(2, '0')
  const clock = [time.getHours(), time.getMinutes(), time.getSeconds()].map(two).join(':')
  const who = pid === undefined ? program : `${program}[${pid}]`
  const head = `${months[time.getMonth()]} ${two(time.getDate())} ${clock} ${host} ${shown(who).replaceAll('\n', ' ')}: `
  // Further lines of a message are indented, so that they cannot pass for entries of another unit.
  return head + shown(message).replaceAll('\n', '\n    ')
}

/** journalctl's `json` format, with the field names of systemd.journal-fields(7). */
const formatJson = ({ timeMs, message, unit, pid, priority, program }: UnitLogLine, { id }: LogHost): string =>
  JSON.stringify({
    __REALTIME_TIMESTAMP: String(Math.round(timeMs * 1000)),
    _MACHINE_ID: id,
    _SYSTEMD_UNIT: unit,
    _PID: pid?.toString(),
    PRIORITY: priority?.toString(),
    SYSLOG_IDENTIFIER: program,
    MESSAGE: message,
  })

/** Renders one line, without its line break. */
export type JournalFormat = (entry: UnitLogLine, machine: LogHost) => string

/** The supported formats, by their name in `journalctl --output`. */
export const journalFormats: ReadonlyMap<string, JournalFormat> = new Map([
  ['short', formatJournalShort],
  ['cat', ({ message }: UnitLogLine) => shown(message)],
  ['json', formatJson],
])
