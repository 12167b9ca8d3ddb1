/** Lints the units of an application, and reports each finding at the line of the user's own file. */

import { getOrCreate } from '@cluster/prelude'
import { evaluateUnit, type LintFinding, lintUnits, parseUnitName, type QuadletFile } from '@cluster/unit-file'
import {
  createSourceLineFinder,
  fileNameOf,
  findSourceLine,
  isDropInPath,
  isQuadletFile,
  lintCatalogue,
  renderOptions,
} from '@cluster/unit-file/internal'
import { groupOf } from '../steps.ts'
import type { Draft } from './draft.ts'
import type { SourceProblem } from './problem.ts'

/** The warnings about what `apply` does by itself: it ties units to those they need, and makes data sticky. */
const resolvedByApply: ReadonlySet<string> = new Set(['UF113', 'UF118', 'UF119', 'UF131'])

/** The errors for which systemd only logs that it ignores a line. fleetd refuses a line without `=`. */
const ignoredLines: ReadonlySet<string> = new Set(
  lintCatalogue.flatMap(({ id, verify }) => (verify === 'warns' && id !== 'UF004' ? id : [])),
)

/** Some keys, such as `User=`, make systemd refuse the whole unit for a value that it would ignore elsewhere. */
function isLoadable({ name, options }: Draft): boolean {
  const unitName = name.replace(/^[^@]*@\./, 'unit@1.')
  return parseUnitName(unitName).ok && evaluateUnit(renderOptions(options), { unitName }).loadState === 'loaded'
}

/**
 * A line that systemd ignores is an error only for `lint`: the file works as it did on a single machine.
 *
 * @param exists whether the directory has a file for a unit that is not among the drafts
 */
export function lintDrafts(
  drafts: readonly Draft[],
  sources: readonly QuadletFile[],
  exists: (unit: string) => boolean,
): readonly SourceProblem[] {
  const textOf = (name: string) => sources.find(({ path }) => fileNameOf(path) === name)?.text
  // A link to a template would repeat the template's findings.
  const isLink = (name: string): boolean => groupOf(name) !== name && textOf(name) === textOf(groupOf(name))
  const written = sources.filter(
    ({ path }) => !isQuadletFile(path.replace(/(?:[^/.]*\.)?(\w+)\.d\/[^/]*$/, 'a.$1')) && !isLink(fileNameOf(path)),
  )
  const generated = new Map(
    drafts
      .filter(
        ({ name, path }) =>
          isQuadletFile(path) && !isLink(fileNameOf(path)) && path.includes('@.') === name.includes('@.'),
      )
      .map((draft) => [`/${draft.name}`, { draft, text: renderOptions(draft.options) }]),
  )
  // A generated text has its drop-ins already.
  const isMerged = ({ path }: QuadletFile): boolean =>
    generated.has(`/${path.split('/').at(-2)?.slice(0, -'.d'.length)}`)
  const files = [
    ...written.filter((file) => !isMerged(file)),
    ...Array.from(generated, ([path, { text }]) => ({ path, text })),
  ]
  const findings = lintUnits(files, { unitExists: (name) => exists(name) || undefined })
  // Secrets in the environment are one decision for the whole application.
  const exposure = findings.find(({ id }) => id === 'UF137')
  const canLoad = new Map<Draft, boolean>()
  const isIgnored = ({ id, path }: LintFinding): boolean =>
    ignoredLines.has(id) &&
    drafts
      .filter((draft) => isDropInPath(path) || [draft.path, `/${draft.name}`].includes(path))
      .every((draft) => getOrCreate(canLoad, draft, () => isLoadable(draft)))
  return findings
    .filter((finding) => finding.severity !== 'info' && !isResolvedByApply(finding))
    .filter((finding) => finding.id !== 'UF137' || finding === exposure)
    .flatMap((finding): readonly SourceProblem[] => {
      const { path, range, message, remedy } = finding
      const severity = finding.severity === 'error' && !isIgnored(finding) ? 'error' : 'warning'
      const problem = { severity, message, remedy } as const
      const from = generated.get(path)
      if (from === undefined) return [{ ...problem, path, line: range.start.line }]
      const line = from.text.split('\n')[range.start.line - 1] ?? ''
      const { name, path: source } = from.draft
      const same = createSourceLineFinder(sources, name, source)(line)
      const at = same.isVerbatim ? same : findSourceLine(sources, source, line.slice(0, line.indexOf('=') + 1))
      return [{ ...problem, path: at.path, line: at.line }]
    })
}

/**
 * Whether a finding of lint does not hold for an application. UF134 without a fix is `${FLEET_FILES}` without files, which
 * `apply` checks itself, because it depends on the relative paths of Quadlet files too.
 */
export const isResolvedByApply = ({ id, fix }: LintFinding): boolean =>
  resolvedByApply.has(id) || (id === 'UF134' && fix === undefined)
