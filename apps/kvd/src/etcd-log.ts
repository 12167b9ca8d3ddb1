/** The log as etcd writes it: `2006-01-02 15:04:05.000000 I | package: text`, local time, to standard error. */
import { renderLogFields, toSingleLine } from '@cluster/daemon'
import { renderGoLogTime } from '@cluster/go-text'
import type { Logger } from '@cluster/prelude'

export type EtcdLogOptions = {
  readonly isDebug: boolean
  readonly nowMs: () => number
  readonly write: (line: string) => void
}

export type EtcdLogger = Logger & {
  /** Turns debug messages on or off. */
  readonly setDebug: (isOn: boolean) => void
  /** Writes a line exactly as etcd words it, for scripts and test rigs that wait for that line. */
  readonly say: (level: EtcdLogLevel, text: string) => void
}

/** Critical, error, warning, notice, info, debug. */
export type EtcdLogLevel = 'C' | 'E' | 'W' | 'N' | 'I' | 'D'

/** Creates a logger in etcd's format. It writes the libraries' messages as `kvd: message key=value`. */
export function createEtcdLog({ isDebug, nowMs, write }: EtcdLogOptions): EtcdLogger {
  let debugs = isDebug
  const say = (level: EtcdLogLevel, text: string): void => {
    if (level === 'D' && !debugs) return
    write(`${timeOf(nowMs())} ${level} | ${toSingleLine(text)}\n`)
  }
  const at =
    (level: EtcdLogLevel): Logger['info'] =>
    (message, fields = {}) =>
      say(level, `kvd: ${message}${renderLogFields(fields)}`)
  return {
    debug: at('D'),
    info: at('I'),
    warn: at('W'),
    error: at('E'),
    say,
    setDebug: (isOn) => {
      debugs = isOn
    },
  }
}

const timeOf = (ms: number): string => renderGoLogTime(ms, -new Date(ms).getTimezoneOffset())
