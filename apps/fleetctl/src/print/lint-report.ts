/** Formats lint findings as compiler-style text and as JSON. */

import type { TerminalColors } from '@cluster/cli'
import { pluralize } from '@cluster/fleet-ops/internal'
import { type LintFile, type LintFinding, parseUnitFile } from '@cluster/unit-file'
import { describeOmittedFindings, type OmittedFindings } from '@cluster/unit-file/internal'

type LintReport = {
  readonly files: readonly LintFile[]
  readonly findings: readonly LintFinding[]
  /** For each file, the findings that were cut off, for example by `--max-findings`. */
  readonly omissions: readonly OmittedFindings[]
  /** `findings` and `omissions`, restricted to the severities that `--severity` selects. */
  readonly shown: readonly LintFinding[]
  readonly shownOmissions: readonly OmittedFindings[]
}

/** Formats the findings, then one line for each file with omitted findings. */
export function renderLintReport({ files, shown, shownOmissions }: LintReport, paint: TerminalColors): string {
  const linesOf = ({ text }: LintFile) =>
    parseUnitFile(text).blocks.flatMap(({ lines }) => lines.map((line) => line.text))
  const lines = new Map(files.map((file) => [file.path, linesOf(file)]))
  const findings = shown.map((finding) => renderFinding(finding, lines.get(finding.path) ?? [], paint))
  const omissions = shownOmissions.map((omission) => {
    const remedy = omission.why === undefined ? ' (--max-findings 0 shows all)' : ''
    return `${paint.bold(`${omission.path}:`)} ${describeOmittedFindings(omission)}${remedy}\n`
  })
  return [...findings, ...omissions].join('')
}

const columnsMax = 160

/** Formats one finding: location, message, the source line with a caret, and the remedy. */
function renderFinding(
  { id, severity, path, range, message, remedy, fix }: LintFinding,
  lines: readonly string[],
  paint: TerminalColors,
): string {
  const { start, end } = range
  const word = severity === 'error' ? paint.bad(severity) : severity === 'info' ? paint.dim(severity) : severity
  const head = `${paint.bold(`${path}:${start.line}:${start.column}:`)} ${word} ${id}: ${printable(message)}\n`
  const advice = `${printable(remedy)}${fix === undefined ? '' : ' (--fix does it)'}`
  const text = lines[start.line - 1]
  if (text === undefined || text === '') return `${head}    = ${advice}\n`
  const number = String(start.line)
  const margin = ' '.repeat(number.length)
  // Crop a long line around the finding's column.
  const from = Math.max(0, start.column - 1 - columnsMax / 2)
  const shown = text.slice(from, from + columnsMax)
  const to = end.line === start.line ? end.column - 1 : text.length
  const marks = Math.max(1, Math.min(to, from + columnsMax) - (start.column - 1))
  const indent = text.slice(from, start.column - 1).replaceAll(/[^\t]/g, ' ')
  return (
    `${head}  ${number} | ${printable(shown)}\n` +
    `  ${margin} | ${indent}${paint.bad(`^${'~'.repeat(marks - 1)}`)}\n` +
    `  ${margin} = ${advice}\n`
  )
}

/** Replaces control characters and invalid UTF-8 by U+FFFD, so a file cannot send escape sequences to the terminal. */
const printable = (text: string): string =>
  text.replaceAll(/[\0-\x08\x0b-\x1f\x7f-\x9f\ud800-\udfff\ufeff]/g, (character, at: number) => {
    const isHalf = /[\ud800-\udfff]/.test(character)
    const isPair = isHalf && /[\ud800-\udbff][\udc00-\udfff]/.test(text.slice(Math.max(0, at - 1), at + 2))
    return isPair ? character : '\ufffd'
  })

/** Formats the totals: `2 errors, 1 warning in 3 files; --fix can repair 1`, plus the number of hidden findings. */
export function renderLintSummary({ files, findings, shown, omissions, shownOmissions }: LintReport): string {
  const omitted = (some: readonly OmittedFindings[]): number =>
    some.reduce((sum, { counts }) => sum + counts.error + counts.warning + counts.info, 0)
  const count = (severity: LintFinding['severity']): number =>
    findings.filter((finding) => finding.severity === severity).length +
    omissions.reduce((sum, { counts }) => sum + counts[severity], 0)
  const hidden = findings.length - shown.length + omitted(omissions) - omitted(shownOmissions)
  const fixable = shown.filter(({ fix }) => fix !== undefined).length
  return [
    `${pluralize(count('error'), 'error')}, ${pluralize(count('warning'), 'warning')} in ${pluralize(files.length, 'file')}`,
    ...(fixable > 0 ? [`--fix can repair ${fixable}`] : []),
    ...(hidden > 0 ? [`${hidden} of lower severity not shown (--severity info)`] : []),
  ].join('; ')
}

/** Represents omitted findings in the JSON list, with the keys of a finding and the ID `omitted`. */
export const omittedFindingsToJson = (omission: OmittedFindings): unknown => ({
  id: 'omitted',
  severity: omission.counts.error > 0 || omission.why !== undefined ? 'error' : 'warning',
  path: omission.path,
  line: 1,
  column: 1,
  endLine: 1,
  endColumn: 1,
  message: describeOmittedFindings(omission),
  remedy: omission.why === undefined ? '--max-findings 0 shows all' : 'check that it is the right file',
  fix: null,
})

const rangeJson = ({ start, end }: LintFinding['range']) => ({
  line: start.line,
  column: start.column,
  endLine: end.line,
  endColumn: end.column,
})

/** A finding as JSON. The keys are a stable interface. */
export function lintFindingToJson({ id, severity, path, range, message, remedy, fix }: LintFinding): unknown {
  const edits = fix?.edits.map((edit) => ({ ...rangeJson(edit.range), text: edit.text }))
  return { id, severity, path, ...rangeJson(range), message, remedy, fix: fix ? { title: fix.title, edits } : null }
}
