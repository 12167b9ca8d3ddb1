/** Messages on stderr. */
import type { Context } from '../context.ts'

/** Writes a line in the original's log format, in local time: `2006/01/02 15:04:05 LEVEL source: text`. */
export function log(
  { io, clock }: Pick<Context, 'io' | 'clock'>,
  level: 'INFO' | 'WARN' | 'ERROR',
  text: string,
): void {
  const now = new Date(clock.nowMs())
  const two = (value: number): string => String(value).padStart(2, '0')
  const date = [now.getFullYear(), two(now.getMonth() + 1), two(now.getDate())].join('/')
  const time = [now.getHours(), now.getMinutes(), now.getSeconds()].map(two).join(':')
  io.stderr.write(`${date} ${time} ${level} fleetctl: ${text}\n`)
}

/** Adds a remedy after one of the original's errors, but only on a terminal, because scripts compare stderr. */
export function hint({ io }: Pick<Context, 'io'>, text: string): void {
  if (io.stderr.isTerminal) io.stderr.write(`${text}\n`)
}

/** Writes lines to stderr in one call, leaving out the `undefined` ones. */
export function printLines({ io }: Pick<Context, 'io'>, lines: readonly (string | undefined)[]): void {
  io.stderr.write(lines.map((line) => (line === undefined ? '' : `${line}\n`)).join(''))
}
