/** Applies the automatic fixes of lint findings to a text. */
import { decodeBytes } from '../syntax/byte-text.ts'
import { type Position, splitLines } from '../syntax/source.ts'
import type { LintFinding } from './finding.ts'

/**
 * Applies the fixes of the findings to a text. Of two overlapping fixes only the first is applied; lint again to get
 * the other. Each fix is applied completely or not at all.
 *
 * @returns the new text, and the findings whose fixes were applied
 */
export function applyFixes(given: string | Uint8Array, findings: readonly LintFinding[]) {
  const text = typeof given === 'string' ? given : decodeBytes(given)
  const offsetOf = offsetsIn(text)
  const taken: Placed[] = []
  const applied: LintFinding[] = []
  for (const finding of findings) {
    const edits = finding.fix?.edits.map(({ range, text }) => ({
      from: offsetOf(range.start),
      to: offsetOf(range.end),
      text,
    }))
    if (edits === undefined || edits.some((edit) => taken.some((other) => overlap(edit, other)))) continue
    for (const edit of edits) taken.push(edit)
    applied.push(finding)
  }
  let fixed = text
  for (const { from, to, text: replacement } of [...taken].sort((one, other) => other.from - one.from)) {
    fixed = fixed.slice(0, from) + replacement + fixed.slice(to)
  }
  return { text: fixed, applied }
}

type Placed = { readonly from: number; readonly to: number; readonly text: string }

/** Returns a function that converts a position to an offset in the text. */
function offsetsIn(text: string): (position: Position) => number {
  const starts = [0]
  for (const line of splitLines(text)) starts.push((starts.at(-1) ?? 0) + line.text.length + line.end.length)
  return ({ line, column }) => Math.min((starts[line - 1] ?? text.length) + column - 1, text.length)
}

/** Edits that overlap or touch conflict, because the result would depend on their order. */
const overlap = (one: Placed, other: Placed): boolean => one.from <= other.to && other.from <= one.to
