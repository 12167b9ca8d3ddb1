/** The differences of two texts, by lines. */
import { structuredPatch } from 'diff'

/** `before` and `after` are line numbers; a line that only one text has lacks the other. `gap` stands for equal lines. */
type DiffLine =
  | {
      readonly kind: 'same' | 'added' | 'removed'
      readonly text: string
      readonly before?: number
      readonly after?: number
    }
  | { readonly kind: 'gap' }

export type TextDiff = {
  readonly lines: readonly DiffLine[]
  readonly added: number
  readonly removed: number
  /** Why `lines` is not the whole difference. */
  readonly note?: string | undefined
}

/** The search for the shortest diff is quadratic in the number of changed lines. */
const editsMax = 2000
const lineLengthMax = 1000

/** The changed lines with three lines of context, at most `linesMax` in all. */
export function diffTexts(before: string, after: string, linesMax = 300): TextDiff {
  const patch = structuredPatch('', '', before, after, undefined, undefined, { context: 3, maxEditLength: editsMax })
  if (patch === undefined) return { lines: [], added: 0, removed: 0, note: `More than ${editsMax} lines differ.` }
  const lines: DiffLine[] = []
  for (const hunk of patch.hunks) {
    let { oldStart, newStart } = hunk
    if (lines.length > 0) lines.push({ kind: 'gap' })
    for (const line of hunk.lines) {
      const text = line.length > lineLengthMax ? `${line.slice(1, lineLengthMax)}…` : line.slice(1)
      if (line.startsWith('+')) lines.push({ kind: 'added', text, after: newStart++ })
      else if (line.startsWith('-')) lines.push({ kind: 'removed', text, before: oldStart++ })
      else if (line.startsWith(' ')) lines.push({ kind: 'same', text, before: oldStart++, after: newStart++ })
    }
  }
  const count = (kind: DiffLine['kind']): number => lines.filter((line) => line.kind === kind).length
  return {
    lines: lines.slice(0, linesMax),
    added: count('added'),
    removed: count('removed'),
    note: lines.length > linesMax ? `${lines.length - linesMax} more lines are not shown.` : undefined,
  }
}
