/** Coloured unified diffs. Loaded on demand, with its library. */
import type { TerminalColors } from '@cluster/cli'
import { escapeControlCharacters } from '@cluster/prelude'
import { structuredPatch } from 'diff'

/** The search for the shortest diff is quadratic in the number of changed lines. */
const editsMax = 4000

/** The changed lines with two lines of context, without a heading. */
export function renderTextDiff(before: string, after: string, paint: TerminalColors): readonly string[] {
  const patch = structuredPatch('', '', before, after, undefined, undefined, { context: 2, maxEditLength: editsMax })
  if (patch === undefined) return [`more than ${editsMax} lines differ`]
  const colours: Readonly<Record<string, (text: string) => string>> = { '+': paint.good, '-': paint.bad }
  return patch.hunks.flatMap(({ oldStart, oldLines, newStart, newLines, lines }) => [
    paint.dim(`@@ -${oldStart},${oldLines} +${newStart},${newLines} @@`),
    ...lines.map((line) =>
      (colours[line.charAt(0)] ?? String)(line.split('\t').map(escapeControlCharacters).join('\t')),
    ),
  ])
}
