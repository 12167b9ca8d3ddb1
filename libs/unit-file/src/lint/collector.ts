/** Keeps each file's most severe findings and counts the rest, so that a hostile file cannot exhaust memory. */
import { getOrCreate } from '@cluster/prelude'
import type { LintSeverity } from './catalogue.ts'
import type { LintFinding } from './finding.ts'

/** The findings of a file that were left out of a report. */
export type OmittedFindings = {
  /** The path as it was given. */
  readonly path: string
  /** The number of findings beyond the limit, by severity. All zero for a file that was skipped. */
  readonly counts: Readonly<Record<LintSeverity, number>>
  /** Set if linting of the file stopped early, with the reason. There may then be more findings of any severity. */
  readonly why?: string | undefined
}

/** How severe a finding is: the lower, the worse. */
const severityRank: Readonly<Record<LintSeverity, number>> = { error: 0, warning: 1, info: 2 }

type Collected = {
  kept: LintFinding[]
  readonly counts: Record<LintSeverity, number>
  found: number
  /** The positions already reported, by rule. Positions are packed into numbers to save memory. */
  readonly seen: Map<string, Set<number>>
  why?: string
}

/** Linting of a file stops after this many findings. */
const foundMax = 50_000

/** The upper bound of lines and columns, used to pack a position into one number. */
const columnsMax = 2 ** 26

/** @param findingsMax how many findings to keep per file: the most severe, then the earliest */
export function createFindingCollector(findingsMax: number) {
  const files = new Map<string, Collected>()
  const of = (path: string): Collected =>
    getOrCreate(files, path, () => ({ kept: [], counts: { error: 0, warning: 0, info: 0 }, found: 0, seen: new Map() }))
  const prune = (file: Collected): void => {
    if (file.kept.length <= findingsMax) return
    file.kept.sort(bySeverity)
    for (const { severity } of file.kept.splice(findingsMax)) file.counts[severity]++
  }
  const isLimited = Number.isFinite(findingsMax)
  return {
    /** Adds a finding. Duplicates are ignored. */
    add(finding: LintFinding): void {
      const file = of(finding.path)
      const { line, column } = finding.range.start
      const places = file.seen.get(finding.id) ?? new Set()
      const place = line * columnsMax + column
      if (places.has(place)) return
      file.seen.set(finding.id, places.add(place))
      file.found++
      file.kept.push(finding)
      // Prune in batches: sorting twice the limit occasionally is cheaper than sorting on every finding.
      if (isLimited && file.kept.length >= 2 * findingsMax + 100) prune(file)
    },
    /** Whether a file has so many findings that linting it should stop. */
    isFull(path: string): boolean {
      const file = files.get(path)
      if (!isLimited || file === undefined || file.found < foundMax) return false
      file.why ??= `it has more than ${foundMax} findings`
      return true
    },
    findings(): readonly LintFinding[] {
      for (const file of files.values()) prune(file)
      return [...files.values()].flatMap(({ kept }) => kept)
    },
    /** The files of which findings were left out, in order of their first finding. */
    omissions(): readonly OmittedFindings[] {
      for (const file of files.values()) prune(file)
      return [...files].flatMap(([path, { counts, why }]) => {
        const isWhole = counts.error + counts.warning + counts.info === 0 && why === undefined
        return isWhole ? [] : [{ path, counts, why }]
      })
    },
  }
}

/** Orders the findings of one file by where they start. */
export const compareByPosition = (one: Pick<LintFinding, 'range'>, other: Pick<LintFinding, 'range'>): number =>
  one.range.start.line - other.range.start.line || one.range.start.column - other.range.start.column

const bySeverity = (one: LintFinding, other: LintFinding): number =>
  severityRank[one.severity] - severityRank[other.severity] || compareByPosition(one, other)
