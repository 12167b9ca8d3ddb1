/** Prevents escape-sequence injection: all output to a terminal passes through this filter. */
import { escapeControlCharacters } from '@cluster/prelude'

/** Moves the cursor to the start of the line and erases the line. */
export const eraseLine = '\r\u001b[K'

/** The SGR codes that `createTerminalColors` uses, including their resets. */
const ownColours: ReadonlySet<string> = new Set(['1', '2', '22', '31', '32', '39'])

/**
 * Makes text safe for a terminal, since keys, unit files and logs may contain anything. Newlines and our own colours
 * are kept, other colours are removed, and other control characters are shown as `<U+001B>`.
 */
export function sanitizeForTerminal(text: string): string {
  const start = text.startsWith(eraseLine) ? eraseLine : ''
  const parts = text.slice(start.length).split(/(\n|\u001b\[[\d;]*m)/)
  const shown = parts.map((part, index) => {
    if (index % 2 === 0) return escapeControlCharacters(part)
    return part === '\n' || ownColours.has(part.slice(2, -1)) ? part : ''
  })
  return start + shown.join('')
}
