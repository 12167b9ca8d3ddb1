/** The tail of a unit's log, kept short because it is published to the cluster. */
import type { JournalEntry } from './journal-entry.ts'

/** How far back the error is looked for. A stack trace is seldom longer. */
export const searchedLinesMax = 100
const publishedLinesMax = 3
const lineLengthMax = 200

/** The last non-empty lines, oldest first. They are not shortened, so that a secret in them can still be masked. */
export function lastLogLines(entries: readonly Pick<JournalEntry, 'message'>[]): readonly string[] {
  return entries
    .flatMap(({ message }) => message.split('\n'))
    .filter((line) => plainText(line) !== '')
    .slice(-searchedLinesMax)
}

/** Stands for the lines that are left out between the error and the last line. */
export const logGap = '…'

const errorWords = /\b(?:\w*(?:error|exception)|fatal|panic(?:ked)?|emerg|failed|cannot|denied|refused)\b/i
/** The frames of a stack trace in Node, Java, Python, Ruby and Go. Their names often have one of those words. */
const stackFrame = /^(?:at |File "|raise |from \S+:\d|\S+\(.*\)$|\S+\.go:\d)/

/** The last line that reads like an error message. The lines must be masked, or the choice would tell of a secret. */
const findErrorLine = (lines: readonly string[]): string | undefined =>
  lines.findLast((line) => errorWords.test(line) && !stackFrame.test(line))

/** The one line that says most about a failure: the error before a gap, or else the last. */
export const mainLogLine = (log: readonly string[] = []): string | undefined =>
  log[1] === logGap ? log[0] : log.at(-1)

/** The three lines to publish: the last ones, unless the error is before them. Then it, `logGap`, and the last line. */
export function selectPublishedLines(lines: readonly string[]): readonly string[] {
  const [last, error] = [lines.slice(-publishedLinesMax), findErrorLine(lines)]
  return error === undefined || last.includes(error) ? last : [error, logGap, ...last.slice(-1)]
}

// ANSI escape sequences, then all remaining control characters.
const sequences = /\x1b(?:\[[0-?]*[ -/]*[@-~]|\][^\x07\x1b]*(?:\x07|\x1b\\)?|[ -/]*[0-~])/g
const controls = /[\p{Cc}\p{Bidi_Control}\u2028\u2029\ufeff]+/gu

const plainText = (line: string): string => line.replace(sequences, '').replace(controls, ' ').trim()

/** A line as it is published: masked, without control characters, and only then cut to 200 characters. */
export function toPublishedLine(line: string, mask: (text: string) => string): string {
  // Twice: a secret may contain a control character, and an escape sequence may interrupt a secret.
  const text = mask(plainText(mask(line)))
  if (text.length <= lineLengthMax) return text
  // Cut the middle, because error messages often end with their cause. Never split a surrogate pair.
  const head = text.slice(0, lineLengthMax / 2).replace(/[\ud800-\udbff]$/, '')
  return `${head}…${text.slice(1 - lineLengthMax / 2).replace(/^[\udc00-\udfff]/, '')}`
}
