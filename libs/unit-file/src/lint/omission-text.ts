/** Describes the findings that a report left out. */
import type { LintSeverity } from './catalogue.ts'
import type { OmittedFindings } from './collector.ts'

const severities: readonly LintSeverity[] = ['error', 'warning', 'info']

/**
 * For example `300 more findings are not shown: 12 errors, 288 warnings`, or why a file was skipped. Without the path.
 */
export function describeOmittedFindings({ counts, why }: OmittedFindings): string {
  const some = severities.filter((severity) => counts[severity] > 0)
  const total = some.reduce((sum, severity) => sum + counts[severity], 0)
  const parts = some.map(
    (severity) => `${counts[severity]} ${severity === 'info' ? 'of advice' : plural(severity, counts[severity])}`,
  )
  const more = `${total} more ${plural('finding', total)} ${total === 1 ? 'is' : 'are'} not shown: ${parts.join(', ')}`
  if (why === undefined) return more
  return total === 0 ? `not checked: ${why}` : `${more}; not everything was checked: ${why}`
}

const plural = (noun: string, count: number): string => `${noun}${count === 1 ? '' : 's'}`
