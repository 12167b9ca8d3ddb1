/** A logger in flannel's glog format: `Lmmdd hh:mm:ss.uuuuuu PID file:line] text`, in local time. */
import { renderLogFields, toSingleLine } from '@cluster/daemon'
import { renderGoLogTime } from '@cluster/go-text'
import type { Logger } from '@cluster/prelude'

/** glog's level letters for info, warning and error. */
type GlogLevel = 'I' | 'W' | 'E'

export type GlogOptions = {
  /** `-v`: above 0, debug messages are written too. They get level I, because glog has no debug level. */
  readonly verbosity: number
  readonly pid: number
  readonly nowMs: () => number
  readonly write: (line: string) => void
}

/** Creates a logger that writes each message as one glog line, with its fields appended as `key=value`. */
export function createGlog({ verbosity, pid, nowMs, write }: GlogOptions): Logger {
  // glog pads the process ID to seven characters. `file:line` is constant, because we do not track call sites.
  const source = `${String(pid).padStart(7)} flanneld:1]`
  const at =
    (level: GlogLevel): Logger['info'] =>
    (message, fields = {}) =>
      write(`${level}${timeOf(nowMs())} ${source} ${toSingleLine(`${message}${renderLogFields(fields)}`)}\n`)
  return { debug: verbosity > 0 ? at('I') : () => undefined, info: at('I'), warn: at('W'), error: at('E') }
}

function timeOf(ms: number): string {
  const local = renderGoLogTime(ms, -new Date(ms).getTimezoneOffset())
  return `${local.slice(5, 7)}${local.slice(8)}`
}
