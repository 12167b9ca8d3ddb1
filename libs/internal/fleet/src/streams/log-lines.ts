/** The messages of a log stream, and the filter of its lines. Pure. */
import type { FleetLogLine } from '@cluster/fleet-api'
import { withoutEscapeSequences } from '@cluster/unit-manager'
import * as v from 'valibot'
import type { RequestOf } from './protocol.ts'

export type UnitLine = FleetLogLine & { readonly unit: string }

/**
 * A batch ends with the line that makes it reach `length` characters. JSON takes up to six bytes for a character, so a
 * batch stays below the limit of a WebSocket's message. journald splits lines at `messageLengthMax` too.
 */
export const batchLimits = {
  linesMax: 500,
  length: 24 * 1024,
  messageLengthMax: 48 * 1024,
  programLengthMax: 256,
} as const

/** The last time that `Date` can show has 16 digits, and a query accepts 15. */
const timeSchema = v.pipe(v.number(), v.minValue(0), v.maxValue(1e14))

const lineSchema = v.object({
  timeMs: timeSchema,
  unit: v.string(),
  message: v.pipe(v.string(), v.maxLength(batchLimits.messageLengthMax)),
  program: v.optional(v.pipe(v.string(), v.maxLength(batchLimits.programLengthMax))),
  pid: v.optional(v.pipe(v.number(), v.finite())),
  priority: v.optional(v.pipe(v.number(), v.finite())),
  isOomKill: v.optional(v.boolean()),
})

export const logReplySchema = v.variant('kind', [
  // `endMs` is the time up to which the machine reads, by its own clock. `count` lines follow if a number was asked for.
  v.object({ kind: v.literal('start'), endMs: timeSchema, count: v.pipe(v.number(), v.minValue(0)) }),
  v.object({
    kind: v.literal('lines'),
    // The count comes first: a message has room for 100,000 empty lines, whose validation would delay heartbeats.
    lines: v.pipe(
      v.custom<unknown>((lines) => Array.isArray(lines) && lines.length <= batchLimits.linesMax),
      v.array(lineSchema),
    ),
  }),
  v.object({ kind: v.literal('end') }),
])

export type LogReply = v.InferOutput<typeof logReplySchema>

/** The priority of a line that has none: `info`. */
const defaultPriority = 6

/**
 * `grep` is plain text, because a regular expression of a viewer could keep the thread busy for ever. It searches what a
 * reader sees: the line without its colours.
 */
export function compileLogFilter(query: Omit<RequestOf<'read-log'>, 'units'>): (line: FleetLogLine) => boolean {
  const { grep = '', priority = 7, sinceMs = 0, untilMs = Number.POSITIVE_INFINITY } = query
  const ignoresCase = grep !== '' && grep === grep.toLowerCase()
  const hasText = (message: string): boolean => (ignoresCase ? message.toLowerCase() : message).includes(grep)
  return (line) =>
    line.timeMs >= sinceMs &&
    line.timeMs <= untilMs &&
    (line.priority ?? defaultPriority) <= priority &&
    (grep === '' || hasText(withoutEscapeSequences(line.message)))
}
