/** What is asked of a log, and its lines as journalctl prints them. */
import type { FleetLogLine, FleetMachine } from '@cluster/fleet-api/browser'
import { visibleControls } from '@cluster/prelude'

export type LogPlace = { readonly unit: string; readonly machineId: string }

export type LogRequest = {
  /** How many of the latest lines; absent: all since `sinceMs`. */
  readonly lines?: number
  readonly sinceMs?: number
  readonly follow: boolean
  /** In the words of journalctl. */
  readonly form: string
  readonly sudo: boolean
}

/** A line, and the unit that it is of. */
export type LoggedLine = FleetLogLine & { readonly unit: string }

/** What a unit has logged must not steer the terminal of who reads it. */
const shown = (message: string): string => message.split('\n').map(visibleControls).join('\n')

const months = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec']

/** A machine whose log is printed. */
export type NamedMachine = { readonly id: string; readonly host: string }

export const namedMachine = (id: string, machines: readonly FleetMachine[]): NamedMachine => ({
  id,
  host: machines.find((machine) => machine.id === id)?.hostName ?? id.slice(0, 8),
})

/** As journalctl's `short`. */
export function shortForm({ timeMs, message, program = 'unknown', pid }: LoggedLine, { host }: NamedMachine): string {
  const time = new Date(timeMs)
  const two = (value: number): string => String(value).padStart(2, '0')
  const clock = [time.getHours(), time.getMinutes(), time.getSeconds()].map(two).join(':')
  const who = pid === undefined ? program : `${program}[${pid}]`
  return `${months[time.getMonth()]} ${two(time.getDate())} ${clock} ${host} ${who}: ${shown(message)}`
}

/** Field names of systemd.journal-fields(7). */
const jsonForm = ({ timeMs, message, unit, pid, priority, program }: LoggedLine, { id }: NamedMachine): string =>
  JSON.stringify({
    __REALTIME_TIMESTAMP: String(Math.round(timeMs * 1000)),
    _MACHINE_ID: id,
    _SYSTEMD_UNIT: unit,
    _PID: pid?.toString(),
    PRIORITY: priority?.toString(),
    SYSLOG_IDENTIFIER: program,
    MESSAGE: message,
  })

/** By journalctl's name of them. */
export const logForms: ReadonlyMap<string, (entry: LoggedLine, machine: NamedMachine) => string> = new Map([
  ['short', shortForm],
  ['cat', ({ message }: LoggedLine) => shown(message)],
  ['json', jsonForm],
])
