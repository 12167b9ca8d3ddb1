/** Implements the Logger port on stderr: JSON through pino, or text lines for a terminal or the journal. */
import type { LogFields, Logger } from '@cluster/prelude'
import { renderLogFields, toSingleLine } from './log-line.ts'
import { toJsonSafeLogFields } from './printable.ts'

export const logLevels = ['debug', 'info', 'warn', 'error'] as const
export type LogLevel = (typeof logLevels)[number]

/**
 * `json`: one object per line, with `level`, `time` (milliseconds), `name` and `msg`. `text`: `INFO  message
 * key=value`. `journal`: like `text`, with a priority prefix that systemd strips (sd-daemon(3)).
 */
export const logFormats = ['json', 'text', 'journal'] as const
export type LogFormat = (typeof logFormats)[number]

export type LeveledLogger = Logger & {
  /** Changes the minimum level that is written. */
  readonly setLevel: (level: LogLevel) => void
}

export type LoggerOptions = {
  /** Name of the program; part of every JSON line. */
  readonly name: string
  readonly level: LogLevel
  readonly format: LogFormat
  /** Receives complete lines. Default: stderr. */
  readonly write?: (line: string) => void
}

/** Creates a logger. pino adds at least 10 ms to start-up, so it is loaded only for JSON. */
export async function createLogger(options: LoggerOptions): Promise<LeveledLogger> {
  const { name, level, format, write = (line) => void process.stderr.write(line) } = options
  const emit = format === 'json' ? await jsonEmitter(name, write) : lineEmitter(format, write)
  let lowest = logLevels.indexOf(level)
  const at =
    (label: LogLevel): Logger['info'] =>
    (message, fields = {}) => {
      if (logLevels.indexOf(label) >= lowest) emit(label, message, toJsonSafeLogFields(fields))
    }
  const setLevel = (next: LogLevel): void => {
    lowest = logLevels.indexOf(next)
  }
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error'), setLevel }
}

type Emitter = (level: LogLevel, message: string, fields: LogFields) => void

async function jsonEmitter(name: string, write: (line: string) => void): Promise<Emitter> {
  const { pino } = await import('pino')
  const formatters = { level: (label: string) => ({ level: label }) }
  const logger = pino({ name, level: 'debug', base: { name }, formatters }, { write })
  return (level, message, fields) => logger[level](fields, message)
}

const syslogPriority: Readonly<Record<LogLevel, number>> = { debug: 7, info: 6, warn: 4, error: 3 }

const lineEmitter =
  (format: LogFormat, write: (line: string) => void): Emitter =>
  (level, message, fields) => {
    const prefix = format === 'journal' ? `<${syslogPriority[level]}>` : ''
    write(`${prefix}${level.toUpperCase().padEnd(5)} ${toSingleLine(message)}${renderLogFields(fields)}\n`)
  }
