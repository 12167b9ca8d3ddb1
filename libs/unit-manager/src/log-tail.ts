/** The tail of a unit's log, kept short because it is published to the cluster. */
import type { JournalEntry } from './journal-entry.ts'

const linesMax = 3
const lineLengthMax = 200

/** The last non-empty lines, oldest first. They are not shortened, so that a secret in them can still be masked. */
export function lastLogLines(entries: readonly Pick<JournalEntry, 'message'>[]): readonly string[] {
  return entries
    .flatMap(({ message }) => message.split('\n'))
    .filter((line) => plainText(line) !== '')
    .slice(-linesMax)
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
