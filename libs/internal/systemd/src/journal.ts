/** Reads and follows a unit's journal through `journalctl --output=json`. */

import { execFile, spawn } from 'node:child_process'
import { coalesceCalls, tryOrUndefined } from '@cluster/prelude'
import {
  isQuotable,
  type JournalEntry,
  type JournalScan,
  lastLogLines,
  requireManageableName,
  SystemdError,
  searchLimits,
} from '@cluster/unit-manager'
import { wakeJournalFollowers } from './journal-wakeups.ts'
import { journalLagMs, selectRun } from './run-entries.ts'

type Reader = {
  readonly signal?: AbortSignal | undefined
  /** The path of journalctl. Default: looked up in PATH. */
  readonly journalctl?: string | undefined
}

const defaultJournalctl = 'journalctl'
/** How much of journalctl's stderr is kept for the error message. */
const stderrLengthMax = 2000
/** A longer entry is not parsed. journald splits a stream's lines at 48 KiB, and JSON takes up to 4 bytes for each. */
const entryLengthMax = 256 * 1024
/** The length of all other fields of an entry. */
const otherFieldsLengthMax = 4096
/** `SD_MESSAGE_UNIT_OUT_OF_MEMORY` of sd-messages.h. The words of that message depend on systemd's version. */
const outOfMemoryMessageId = 'fe6faa94e7774663a0da52717891d8ef'
const outputFields =
  `MESSAGE MESSAGE_ID PRIORITY SYSLOG_IDENTIFIER SYSLOG_PID _PID _UID _COMM _SYSTEMD_UNIT UNIT OBJECT_SYSTEMD_UNIT
  COREDUMP_UNIT INVOCATION_ID _SYSTEMD_INVOCATION_ID`.split(/\s+/)

/**
 * Yields the entries of several units in batches. journalctl is held up while the caller does not read.
 *
 * @throws SystemdError `systemd/journal` when journalctl is missing or fails, `systemd/invalid-name`
 */
export function scanJournal(scan: JournalScan, signal: AbortSignal, journalctl?: string) {
  const { invocation } = scan
  return invocation === undefined
    ? runJournalctl(scan.units, scanOptions(scan), { signal, journalctl, follow: scan.order === 'follow' })
    : scanRun({ ...scan, invocation }, { signal, journalctl })
}

const scanOptions = ({ units, sinceMs, untilMs, order }: JournalScan): readonly string[] => [
  ...units.map((unit) => `--unit=${unit}`),
  ...timeOption('since', sinceMs),
  ...timeOption('until', untilMs),
  ...{ 'oldest-first': [], 'newest-first': ['--reverse'], follow: ['--lines=all', ...followOptions] }[order],
]

/** The `lastLines` of `UnitManager`. It reads backwards, so that long lines take no more memory than short ones. */
export async function readLastLines(unit: string, invocation: string): Promise<readonly string[]> {
  const entries: JournalEntry[] = []
  let length = 0
  for await (const batch of scanRun({ units: [unit], invocation, order: 'newest-first' }, {}, [
    `--user-unit=${unit}`,
  ])) {
    entries.push(...batch.filter(isQuotable))
    for (const { message } of batch) length += message.length
    if (entries.length >= searchLimits.linesMax || length > searchLimits.lengthMax) break
  }
  return lastLogLines(entries.reverse())
}

/** Finds the run by the journal's index, and then reads the unit from shortly before it. */
async function* scanRun(
  scan: JournalScan & { readonly invocation: string },
  reader: Reader,
  moreUnits: readonly string[] = [],
): AsyncGenerator<readonly JournalEntry[]> {
  const { units, invocation, order, sinceMs = 0, untilMs = Number.POSITIVE_INFINITY } = scan
  await syncJournal()
  // journalctl combines these matches with `--unit`, so an ID never selects the lines of another unit.
  const matches = [...moreUnits, `_SYSTEMD_INVOCATION_ID=${invocation}`, '+', `INVOCATION_ID=${invocation}`]
  let edgeMs: number | undefined
  for await (const [first] of runJournalctl(units, [...scanOptions({ units, order }), ...matches], reader)) {
    edgeMs = first?.timeMs
    if (edgeMs !== undefined) break
  }
  if (edgeMs === undefined) return
  const range = order === 'newest-first' ? { untilMs: edgeMs + journalLagMs } : { sinceMs: edgeMs - journalLagMs }
  const batches = runJournalctl(units, [...scanOptions({ units, order, ...range }), ...moreUnits], reader)
  for await (const batch of selectRun(batches, invocation))
    yield batch.filter(({ timeMs }) => timeMs >= sinceMs && timeMs <= untilMs)
}

/** Waits until journald has stored what it has got. The error is often the last of many lines, and those come late. */
const syncJournal = coalesceCalls(
  () =>
    new Promise<void>((resolve) => void execFile(defaultJournalctl, ['--sync'], { timeout: 1000 }, () => resolve())),
)

/** Without `--merge`, `--follow` keeps to the current boot, whose ID is wrong in a sandbox within a system container. */
const followOptions = ['--merge', '--follow']

const timeOption = (name: string, atMs: number | undefined): readonly string[] =>
  atMs === undefined ? [] : [`--${name}=@${(atMs / 1000).toFixed(6)}`]

async function* runJournalctl(
  units: readonly string[],
  options: readonly string[],
  { signal, follow, journalctl = defaultJournalctl }: Reader & { readonly follow?: boolean },
): AsyncGenerator<readonly JournalEntry[]> {
  for (const unit of units) requireManageableName(unit)
  const stopped = (): boolean => signal?.aborted === true
  if (stopped()) return
  using _wakeups = follow ? wakeJournalFollowers() : undefined
  // Without --all, journalctl prints long and binary fields as null.
  const format = ['--output=json', `--output-fields=${outputFields}`, '--all', '--quiet', '--no-pager']
  const child = spawn(journalctl, [...format, ...options], { stdio: ['ignore', 'pipe', 'pipe'] })
  const ended = new Promise<{ code: number | null; cause?: unknown }>((resolve) => {
    child.on('error', (cause) => resolve({ code: null, cause }))
    child.on('close', (code) => resolve({ code }))
  })
  const kill = (): void => void child.kill('SIGKILL')
  signal?.addEventListener('abort', kill, { once: true })
  let stderr = ''
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr = (stderr + text).slice(0, stderrLengthMax)
  })
  try {
    for await (const lines of splitLines(child.stdout.setEncoding('utf8'))) {
      yield lines.flatMap((line) => parseJournalLine(line, units) ?? [])
      if (stopped()) return
    }
    const { code, cause } = await ended
    if (code === 0 || stopped()) return
    const missing = cause instanceof Error && 'code' in cause && cause.code === 'ENOENT'
    const why = missing ? 'is not installed' : stderr.trim() === '' ? `ended with ${code}` : stderr.trim()
    throw new SystemdError('systemd/journal', `journal of ${units[0]}: ${journalctl} ${why}`, {
      hint: missing
        ? 'the journal can be read on machines with systemd only'
        : 'run as root or in group systemd-journal',
      cause: missing ? undefined : cause,
    })
  } finally {
    signal?.removeEventListener('abort', kill)
    kill()
    await ended
  }
}

/** Yields the complete lines of each chunk. An entry that is too long is never held whole, and loses its message. */
async function* splitLines(chunks: AsyncIterable<string>): AsyncGenerator<readonly string[]> {
  let rest = ''
  /** The start of the current line, if that is too long. `rest` then has only its end. */
  let head: string | undefined
  for await (const chunk of chunks) {
    const lines = (rest + chunk).split('\n')
    rest = lines.pop() ?? ''
    if (head !== undefined && lines.length > 0) {
      lines[0] = withoutMessage(`${head}\n${lines[0]}`)
      head = undefined
    }
    if (rest.length > entryLengthMax) head ??= rest.slice(0, otherFieldsLengthMax)
    if (head !== undefined) rest = rest.slice(-otherFieldsLengthMax)
    yield lines
  }
  yield [rest]
}

/** An entry with the short fields in these pieces of JSON. A message cannot imitate one, because its quotes are escaped. */
function withoutMessage(pieces: string): string {
  const fields = Array.from(pieces.matchAll(/[{,] ?"(\w+)" ?: ?"([^"\\\n]{0,256})"/g), ([, key, value]) => [key, value])
  return JSON.stringify({ ...Object.fromEntries(fields), MESSAGE: '[too long to show: see journalctl on its machine]' })
}

/**
 * Parses one line of journalctl's JSON output. Returns undefined if it is not an entry.
 *
 * @param units the queried units; the first stands for an entry without a unit field
 */
export function parseJournalLine(line: string, units: readonly string[]): JournalEntry | undefined {
  // The last line may be truncated when we kill journalctl.
  const fields: Readonly<Record<string, unknown>> = Object(tryOrUndefined(() => JSON.parse(line)))
  const text = (key: string): string | undefined => textOf(fields[key])
  const microseconds = Number(text('__REALTIME_TIMESTAMP'))
  if (!Number.isFinite(microseconds)) return undefined
  // A message of systemd or of another daemon names the unit that it is about. Any program can set those fields, and
  // would thereby choose whose secrets are masked in its line, so they count only for root outside the queried units.
  const writer = text('_SYSTEMD_UNIT')
  const isAboutOther = !units.includes(writer ?? '') && (text('_UID') ?? '0') === '0'
  const subject = isAboutOther ? (text('UNIT') ?? text('COREDUMP_UNIT') ?? text('OBJECT_SYSTEMD_UNIT')) : undefined
  return {
    timeMs: microseconds / 1000,
    // podman's log driver keeps the line feed.
    message: text('MESSAGE')?.replace(/\r?\n$/, '') ?? '',
    unit: subject ?? writer ?? units[0] ?? '',
    pid: numberOf(text('_PID') ?? text('SYSLOG_PID')),
    priority: numberOf(text('PRIORITY')),
    program: text('SYSLOG_IDENTIFIER') ?? text('_COMM'),
    isOomKill: (subject !== undefined && text('MESSAGE_ID') === outOfMemoryMessageId) || undefined,
    invocationId: text('INVOCATION_ID') ?? text('_SYSTEMD_INVOCATION_ID'),
  }
}

/** Decodes a journal field: a string, a byte array (binary data), or an array of those for a repeated field. */
function textOf(field: unknown): string | undefined {
  if (typeof field === 'string') return field
  if (!Array.isArray(field)) return undefined
  const items: readonly unknown[] = field
  if (items.every((item) => typeof item === 'number')) return new TextDecoder().decode(Uint8Array.from(items))
  return items.map(textOf).find((text) => text !== undefined)
}

const numberOf = (text = ''): number | undefined => (/^\d{1,15}$/.test(text) ? Number(text) : undefined)
