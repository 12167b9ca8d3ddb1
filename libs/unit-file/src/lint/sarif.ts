/** Findings as a log in SARIF 2.1.0 (OASIS), which code hosts and editors show beside the lines. */
import { argumentRules } from '@cluster/prelude'
import { check, checkArray } from '../arguments.ts'
import { lintCatalogue, quadletCatalogue } from './catalogue.ts'
import type { OmittedFindings } from './collector.ts'
import type { LintFinding, LintRange } from './finding.ts'
import { describeOmittedFindings } from './omission-text.ts'

/** The tool that is named in the log. */
export type SarifTool = { readonly name: string; readonly version: string }

/**
 * The findings as a SARIF log, to be written as JSON. Paths become relative URIs, absolute ones `file:` URIs.
 *
 * @param omissions the omissions of a report; each becomes a notification of the run
 */
export function sarifLog(
  findings: readonly LintFinding[],
  tool: SarifTool,
  omissions: readonly OmittedFindings[] = [],
) {
  const { arrayOf, having, string } = argumentRules
  check.argument('findings', findings, arrayOf(having('a finding of lint', 'id', 'path', 'range')))
  check.members('tool', tool, { name: string, version: string })
  checkArray('omissions', omissions, 'the omissions of lintReport()')
  return {
    $schema: 'https://json.schemastore.org/sarif-2.1.0.json',
    version: '2.1.0',
    runs: [
      {
        tool: {
          driver: {
            ...tool,
            rules: rules.map(({ id, title, severity }) => ({
              id,
              shortDescription: { text: title },
              defaultConfiguration: { level: levels[severity] },
            })),
          },
        },
        columnKind: 'utf16CodeUnits',
        results: findings.map(resultOf),
        ...(omissions.length === 0 ? {} : { invocations: [invocationOf(omissions)] }),
      },
    ],
  }
}

const invocationOf = (omissions: readonly OmittedFindings[]) => ({
  executionSuccessful: true,
  toolExecutionNotifications: omissions.map((omission) => ({
    level: 'warning',
    message: { text: describeOmittedFindings(omission) },
    locations: [{ physicalLocation: { artifactLocation: { uri: uriOf(omission.path) } } }],
  })),
})

const levels = { error: 'error', warning: 'warning', info: 'note' } as const

const rules = [...lintCatalogue, ...quadletCatalogue]
const ruleIndexes: ReadonlyMap<string, number> = new Map(rules.map(({ id }, index) => [id, index]))

function resultOf({ id, severity, path, range, message, remedy, fix }: LintFinding) {
  const artifactLocation = { uri: uriOf(path) }
  const replacements = fix?.edits.map(({ range, text }) => ({
    deletedRegion: regionOf(range),
    insertedContent: { text },
  }))
  const artifactChanges = [{ artifactLocation, replacements }]
  return {
    ruleId: id,
    ruleIndex: ruleIndexes.get(id) ?? -1,
    level: levels[severity],
    message: { text: `${message}. Remedy: ${remedy}` },
    locations: [{ physicalLocation: { artifactLocation, region: regionOf(range) } }],
    ...(fix && { fixes: [{ description: { text: fix.title }, artifactChanges }] }),
  }
}

const regionOf = ({ start, end }: LintRange) => ({
  startLine: start.line,
  startColumn: start.column,
  endLine: end.line,
  endColumn: end.column,
})

/** Unit names may contain backslashes, which must be escaped in a URI. */
function uriOf(path: string): string {
  const escaped = path.replace(/^\.\//, '').split('/').map(encodeURIComponent).join('/')
  return path.startsWith('/') ? `file://${escaped}` : escaped
}
