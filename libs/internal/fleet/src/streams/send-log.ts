/** A machine's end of a log stream: reads the journal, masks secrets, filters, and sends batches of lines. */
import type { MessageSocket } from '@cluster/http'
import type { Clock } from '@cluster/prelude'
import type { JournalEntry, JournalScan } from '@cluster/unit-manager'
import { maskLogLine } from '@cluster/unit-manager'
import { batchLimits, compileLogFilter, type LogReply, type UnitLine } from './log-lines.ts'
import type { RequestOf } from './protocol.ts'

/** Reads this machine's journal in batches. It stops when the signal fires. */
export type ScanLog = (scan: JournalScan, signal: AbortSignal) => AsyncIterable<readonly JournalEntry[]>

/** What stands in the place of a line that may have a secret which the machine no longer knows. */
const withheldText = '[withheld: it may show a secret that can no longer be masked]'

export type Masking = {
  /** Resolves to the function that masks the secrets in a unit's output. */
  readonly masker: (unit: string) => Promise<(text: string) => string>
  /** Resolves to the time before which a unit's lines may have secrets that this function does not know. */
  readonly unmaskedUntilMs: (unit: string) => Promise<number>
}

type LogContext = Masking & {
  readonly scanLog: ScanLog
  readonly clock: Clock
  readonly nextTurn: (signal: AbortSignal) => Promise<void>
}

const sendReply = (socket: MessageSocket, reply: LogReply): Promise<void> => socket.send(JSON.stringify(reply))

/** Sends `start`, the lines up to now, and `end`. However many are asked for, only one batch is in memory. */
export async function sendPastLines(context: LogContext, query: RequestOf<'read-log'>, socket: MessageSocket) {
  const endMs = Math.floor(context.clock.nowMs())
  const range = { ...query, untilMs: Math.min(query.untilMs ?? endMs, endMs) }
  const tail = query.lines === undefined ? undefined : await findTail(context, range, query.lines, socket.closed)
  await sendReply(socket, { kind: 'start', endMs, count: tail?.count ?? 0 })
  let { surplus = 0 } = tail ?? {}
  const scan = { ...range, sinceMs: tail?.sinceMs ?? query.sinceMs, order: 'oldest-first' } as const
  for await (const lines of tail?.count === 0 ? [] : selectLines(context, scan, socket.closed)) {
    await sendLines(socket, lines.slice(surplus))
    surplus = Math.max(0, surplus - lines.length)
  }
  await sendReply(socket, { kind: 'end' })
}

/** Sends the lines since `sinceMs` as they appear, until the stream is closed. */
export async function sendNewLines(context: LogContext, query: RequestOf<'follow-log'>, socket: MessageSocket) {
  for await (const lines of selectLines(context, { ...query, order: 'follow' }, socket.closed))
    await sendLines(socket, lines)
  await sendReply(socket, { kind: 'end' })
}

/** Reads backwards to the time at which the last lines begin. `surplus` earlier lines have that time too. */
async function findTail(context: LogContext, range: RequestOf<'read-log'>, wanted: number, signal: AbortSignal) {
  const tail = { sinceMs: 0, count: 0, surplus: 0 }
  for await (const lines of wanted === 0 ? [] : selectLines(context, { ...range, order: 'newest-first' }, signal)) {
    for (const { timeMs } of lines) {
      if (tail.count < wanted) Object.assign(tail, { sinceMs: timeMs, count: tail.count + 1 })
      else if (timeMs === tail.sinceMs) tail.surplus++
      else return tail
    }
  }
  return tail
}

async function* selectLines(
  { scanLog, masker, unmaskedUntilMs, nextTurn }: LogContext,
  query: JournalScan & Pick<RequestOf<'read-log'>, 'grep' | 'priority' | 'isAdmin'>,
  signal: AbortSignal,
): AsyncGenerator<readonly UnitLine[]> {
  // journalctl refuses an empty range, which a reader whose clock is ahead gets with `--since now`.
  if ((query.sinceMs ?? 0) > (query.untilMs ?? Number.POSITIVE_INFINITY)) return
  const isWanted = compileLogFilter(query)
  const asked = new Set(query.units)
  // The log of a slice has the lines of all units in it.
  const slice = query.units.find((unit) => unit.endsWith('.slice'))
  for await (const entries of scanLog(query, signal)) {
    await nextTurn(signal)
    const masks = new Map<string, readonly [mask: (text: string) => string, withheldUntilMs: number]>()
    const lines: UnitLine[] = []
    for (const { timeMs, unit: writer, message, program, pid, priority, isOomKill } of entries) {
      const unit = asked.has(writer) ? writer : slice
      if (unit === undefined) continue
      const found = masks.get(writer) ?? [await masker(writer), query.isAdmin ? 0 : await unmaskedUntilMs(writer)]
      masks.set(writer, found)
      const [mask, withheldUntilMs] = found
      if (timeMs < withheldUntilMs) {
        lines.push({ timeMs, unit, message: withheldText, priority })
        continue
      }
      // Masking comes first: a search of the plain text would reveal a secret, one character at a time.
      const shown = maskLogLine(message, mask).slice(0, batchLimits.messageLengthMax)
      lines.push({
        timeMs,
        unit,
        message: shown,
        program: program && mask(program).slice(0, batchLimits.programLengthMax),
        pid,
        priority,
        isOomKill,
      })
    }
    yield lines.filter(isWanted)
  }
}

async function sendLines(socket: MessageSocket, lines: readonly UnitLine[]): Promise<void> {
  let [from, length] = [0, 0]
  for (const [at, { message, unit, program = '' }] of lines.entries()) {
    length += message.length + unit.length + program.length
    if (at + 1 < lines.length && at + 1 - from < batchLimits.linesMax && length < batchLimits.length) continue
    await sendReply(socket, { kind: 'lines', lines: lines.slice(from, at + 1) })
    from = at + 1
    length = 0
  }
}
