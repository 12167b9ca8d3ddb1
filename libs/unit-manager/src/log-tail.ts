/** What a unit said last, short enough to be passed around the cluster. */
import type { JournalEntry } from './journal-entry.ts'

const linesMax = 3
const lineLengthMax = 200

/** The last lines with something in them, oldest first, as plain text. */
export function logTailOf(entries: readonly Pick<JournalEntry, 'message'>[]): readonly string[] {
  return entries
    .flatMap(({ message }) => message.split('\n'))
    .map(plainText)
    .filter((line) => line !== '')
    .slice(-linesMax)
}

// colours and other sequences for terminals, then every control character that is left
const sequences = /\x1b(?:\[[0-?]*[ -/]*[@-~]|\][^\x07\x1b]*(?:\x07|\x1b\\)?|[ -/]*[0-~])/g
const controls = /[\p{Cc}\p{Bidi_Control}\u2028\u2029\ufeff]+/gu

function plainText(line: string): string {
  const text = line.replace(sequences, '').replace(controls, ' ').trim()
  if (text.length <= lineLengthMax) return text
  // Errors often end with their cause, so the middle goes; never half of a character that takes two.
  const head = text.slice(0, lineLengthMax / 2).replace(/[\ud800-\udbff]$/, '')
  return `${head}…${text.slice(1 - lineLengthMax / 2).replace(/^[\udc00-\udfff]/, '')}`
}
