/** Maps offsets in logical lines to file positions, and builds edits. */
import { getOrCreate, partitionPoint } from '@cluster/prelude'
import {
  type AssignmentBlock,
  type InvalidLineBlock,
  isComment,
  type Position,
  type SectionHeaderBlock,
  type UnitFileBlock,
} from '../syntax/source.ts'
import type { LintFix, LintRange, TextEdit } from './finding.ts'

type LogicalBlock = AssignmentBlock | SectionHeaderBlock | InvalidLineBlock

const byteOrderMark = '\ufeff'

/** One physical line of a block: its offset in the joined text, its position in the file, and its length. */
type Part = { readonly start: number; readonly at: Position; readonly length: number }

/** Cached, because a block with very many lines may have a finding on each. */
const partsByBlock = new WeakMap<LogicalBlock, readonly Part[]>()

function partsOf(block: LogicalBlock): readonly Part[] {
  const leading = block.lines[0]?.text.startsWith(byteOrderMark) === true && block.at.column > 1 ? 1 : 0
  const parts: Part[] = []
  let start = 0
  let skipped: number | undefined
  for (const [index, line] of block.lines.entries()) {
    if (index > 0 && isComment(line.text)) continue
    const cut = index === 0 ? leading : 0
    const length = line.text.length - cut
    const at = { line: block.line + index, column: cut + 1 }
    if (skipped === undefined) {
      // Skip leading white space, which may span whole lines.
      if (at.line < block.at.line) {
        start += length
        continue
      }
      skipped = start + block.at.column - at.column
    }
    parts.push({ start: start - skipped, at, length })
    start += length
  }
  return parts
}

/** The file position of an offset in a block's joined, stripped text. */
function positionIn(block: LogicalBlock, offset: number): Position {
  const parts = getOrCreate(partsByBlock, block, () => partsOf(block))
  // Binary search for the last part that starts at or before the offset.
  const part = parts[partitionPoint(parts, ({ start }) => start <= offset) - 1]
  if (part === undefined) return block.at
  return { line: part.at.line, column: part.at.column + Math.min(offset - part.start, part.length) }
}

/** The file range of a part of a block's text. */
export const rangeWithinBlock = (block: LogicalBlock, from: number, to: number): LintRange => {
  const start = positionIn(block, from)
  if (to <= from) return { start, end: start }
  const last = positionIn(block, to - 1)
  return { start, end: { line: last.line, column: last.column + 1 } }
}

export const keyRange = (block: AssignmentBlock): LintRange => rangeWithinBlock(block, 0, block.key.length)

/** The range of an assignment's value, or of a part of it. For an empty value, the range of the key. */
export function valueRange(block: AssignmentBlock, from = 0, to = block.value.length): LintRange {
  if (block.value === '') return keyRange(block)
  const offset = block.text.length - block.value.length
  return rangeWithinBlock(block, offset + from, offset + to)
}

/** The file and range of an assignment's value, for a finding. */
export const valueLocation = ({ block, path }: { readonly block: AssignmentBlock; readonly path: string }) => ({
  path,
  range: valueRange(block),
})

/** The range between two offsets of a physical line. */
export const rangeOnLine = (line: number, from: number, to: number): LintRange => ({
  start: { line, column: from + 1 },
  end: { line, column: to + 1 },
})

export const blockTextRange = (block: LogicalBlock): LintRange => rangeWithinBlock(block, 0, block.text.length)

/** The range of a block's physical line at `index`, without its line ending. */
export const lineRange = (block: UnitFileBlock, index: number, from = 0): LintRange =>
  rangeOnLine(block.line + index, from, Math.max(block.lines[index]?.text.length ?? 0, from))

/** The start of the file, for findings without a better position. */
export const startOfFile = rangeOnLine(1, 0, 0)

/** An edit that removes all lines of a block, with their line endings. */
export const removeBlock = (block: UnitFileBlock): TextEdit => ({
  range: { start: { line: block.line, column: 1 }, end: { line: block.line + block.lines.length, column: 1 } },
  text: '',
})

/** Builds a fix from edits. @param title what it does, as an imperative */
export const createFix = (title: string, ...edits: readonly TextEdit[]): LintFix => ({ title, edits })

export const replaceRange = (range: LintRange, text: string): TextEdit => ({ range, text })

/** The fix `write TEXT`, which replaces a range; undefined without a replacement. */
export const createReplacementFix = (range: LintRange, text: string | undefined, suffix = ''): LintFix | undefined =>
  text === undefined ? undefined : createFix(`write ${text}${suffix}`, replaceRange(range, text))

/** The fix `add LINE`, which inserts a line below a block. */
export const addLineFix = (block: UnitFileBlock, line: string): LintFix =>
  createFix(`add ${line}`, insertBelow(block, line))

/** An edit that replaces a value or a part of it. A part that spans several lines becomes one line. */
export const replaceValue = (block: AssignmentBlock, text: string, from = 0, to = block.value.length): TextEdit =>
  replaceRange(valueRange(block, from, to), text)

/** An edit that inserts lines above a block. */
export const insertAbove = (block: UnitFileBlock, text: string): TextEdit => ({
  range: rangeOnLine(block.line, 0, 0),
  text: `${text}\n`.replaceAll('\n', lineEndOf(block)),
})

/** An edit that inserts lines below a block. */
export function insertBelow(block: UnitFileBlock, text: string): TextEdit {
  const index = block.lines.length - 1
  const line = block.line + index
  const column = (block.lines[index]?.text.length ?? 0) + 1
  // A dangling backslash at the end of the file would swallow the new lines, so a blank line must end it first.
  const isOpen = 'lastLine' in block && block.lastLine > line
  const at = { line, column }
  return { range: { start: at, end: at }, text: `${isOpen ? '\n' : ''}\n${text}`.replaceAll('\n', lineEndOf(block)) }
}

const lineEndOf = (block: UnitFileBlock): string => (block.lines.some(({ end }) => end === '\r\n') ? '\r\n' : '\n')
