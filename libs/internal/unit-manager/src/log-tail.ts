/** The tail of a unit's log, kept short because it is published to the cluster. */
import type { JournalEntry } from './journal-entry.ts'

/** How far back the error is looked for. The length bounds the time that masking these lines takes. */
export const searchLimits = { linesMax: 10_000, lengthMax: 256 * 1024 } as const
/** A usual cause that is more lines before the last error is one that the program has survived. */
const causeDistanceMax = 100
const publishedLinesMax = 3
const lineLengthMax = 200

/**
 * Whether an entry may be quoted. "Started …" and "Failed with result …" would take the place of the program's own error.
 * With `OOMPolicy=continue`, the default for containers, only systemd's line tells of a kill for lack of memory.
 */
export const isQuotable = ({ program, isOomKill }: Pick<JournalEntry, 'program' | 'isOomKill'>): boolean =>
  (program !== 'systemd' && program !== 'supervisor') || isOomKill === true

/** The last non-empty lines, oldest first. They are not shortened, so that a secret in them can still be masked. */
export function lastLogLines(entries: readonly Pick<JournalEntry, 'message'>[]): readonly string[] {
  let length = 0
  const first = entries.findLastIndex(({ message }) => {
    length += message.length
    return length > searchLimits.lengthMax
  })
  return entries
    .slice(Math.max(0, first))
    .flatMap(({ message }) => message.split('\n'))
    .slice(-searchLimits.linesMax)
    .filter((line) => plainText(line) !== '')
}

/** Stands for the lines that are left out between two published ones. */
export const logGap = '…'

/** An empty field of a line in JSON, such as `"error":null`, tells of no error. */
const errorWords =
  /\b(?:\w*(?:error|exception)|fatal|panic(?:ked)?|emerg|crit|fail(?:ed|ure)|cannot|could not|unable)\b(?!": ?(?:null|false|0\b|""))/i
/** The usual causes. A wrapper such as npm, or a handler of the error, often prints an error without the cause after them. */
const causeWords =
  /already in use|(?:permission|access) denied|connection refused|ECONNREFUSED|authentication failed|WRONGPASS|out of memory|OOM killer|cannot (?:find|load|allocate|open shared)|no module named|no such (?:file|host)|(?::|command) not found|no space left/i
/**
 * The frames of a stack trace in Node, Java, Python, Ruby and Go, and what Node prints around one: the source line and the
 * fields of the error. They often have one of those words.
 */
const stackFrame =
  /^(?:at |File "|raise |throw |from \S+:\d|\S+\(.*\)$|\S+\.go:\d|\d+: 0x|Emitted 'error' event|\w+: (?:'.*',?|.*,)$)/

/** The index of the last line with these words, or -1. The lines must be masked, or the choice would tell of a secret. */
const findLine = (lines: readonly string[], words: RegExp): number =>
  lines.findLastIndex((line) => words.test(line) && !stackFrame.test(line))

/** The one line that says most about a failure: the one before the first gap, or else the last. */
export const mainLogLine = (log: readonly string[] = []): string | undefined =>
  log.includes(logGap) ? log[0] : log.at(-1)

/**
 * The lines to publish: the last three, if they have the last error and the last of the usual causes. Otherwise those two
 * and the last line, with `logGap` between them.
 */
export function selectPublishedLines(all: readonly string[]): readonly string[] {
  // `podman run --detach` prints the ID of its container, often after all that the container has printed.
  const lines = all.filter((line) => !/^[0-9a-f]{64}$/.test(line))
  const [causeAt, errorAt] = [findLine(lines, causeWords), findLine(lines, errorWords)]
  const found = [causeAt, errorAt].filter((at) => at >= Math.max(0, errorAt - causeDistanceMax))
  if (found.every((at) => at >= lines.length - publishedLinesMax)) return lines.slice(-publishedLinesMax)
  const chosen = [...new Set([...found, lines.length - 1])].sort((one, other) => one - other)
  return chosen.flatMap((at, nth) => [...(nth > 0 && chosen[nth - 1] !== at - 1 ? [logGap] : []), lines[at] ?? ''])
}

// ANSI escape sequences, then all remaining control characters.
const sequences = /\x1b(?:\[[0-?]*[ -/]*[@-~]|\][^\x07\x1b]*(?:\x07|\x1b\\)?|[ -/]*[0-~])/g
const controls = /[\p{Cc}\p{Bidi_Control}\u2028\u2029\ufeff]+/gu

/** A line without its colours and other escape sequences, which readers drop. */
export const withoutEscapeSequences = (line: string): string => line.replace(sequences, '')

const plainText = (line: string): string => withoutEscapeSequences(line).replace(controls, ' ').trim()

/** A masked line. It keeps its escape sequences, unless one of them interrupts a secret, as `grep --color` does. */
export function maskLogLine(line: string, mask: (text: string) => string): string {
  const masked = mask(line)
  const plain = withoutEscapeSequences(masked)
  const remasked = plain === masked ? plain : mask(plain)
  return remasked === plain ? masked : remasked
}

/** A line as it is published: masked, without control characters, and only then cut to 200 characters. */
export function toPublishedLine(line: string, mask: (text: string) => string): string {
  // Twice: a secret may contain a control character, and an escape sequence may interrupt a secret.
  const text = mask(plainText(mask(line)))
  if (text.length <= lineLengthMax) return text
  // Cut the middle, because error messages often end with their cause. Never split a surrogate pair.
  const head = text.slice(0, lineLengthMax / 2).replace(/[\ud800-\udbff]$/, '')
  const tailAt = text.length + 1 - lineLengthMax / 2
  // A line in JSON has its cause anywhere, so a cause in the middle is kept in place of the end.
  const causeAt = text.search(causeWords)
  const from = Math.max(head.length, causeAt - 30)
  const tail =
    causeAt >= head.length && causeAt < tailAt
      ? `${text.slice(from, from + lineLengthMax / 2 - 2).replace(/[\ud800-\udbff]$/, '')}…`
      : text.slice(tailAt)
  return `${head}…${tail.replace(/^[\udc00-\udfff]/, '')}`
}
