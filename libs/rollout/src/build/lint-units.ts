/** Lints the units of an application, and reports each finding at the line of the user's own file. */
import { isQuadletFile, type QuadletFile } from '@cluster/quadlet'
import { fileNameOf, findSourceLine } from '@cluster/quadlet/internal'
import { type LintFinding, lintUnits, renderOptions } from '@cluster/unit-file'
import { groupOf } from '../steps.ts'
import type { Draft } from './draft.ts'
import type { SourceProblem } from './problem.ts'

/** The warnings about what `apply` does by itself: it ties units to those they need, and makes data sticky. */
const resolvedByApply: ReadonlySet<string> = new Set(['UF113', 'UF118', 'UF119', 'UF131'])

/** @param exists whether the directory has a file for a unit that is not among the drafts */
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
  return lintUnits(files, { unitExists: (name) => exists(name) || undefined })
    .filter((finding) => finding.severity !== 'info' && !isResolvedByApply(finding))
    .flatMap(({ path, range, severity, message, remedy }): readonly SourceProblem[] => {
      const problem = { severity: severity === 'error' ? severity : 'warning', message, remedy } as const
      const from = generated.get(path)
      if (from === undefined) return [{ ...problem, path, line: range.start.line }]
      const line = from.text.split('\n')[range.start.line - 1] ?? ''
      return [{ ...problem, ...findSourceLine(sources, from.draft.path, line.slice(0, line.indexOf('=') + 1)) }]
    })
}

/**
 * Whether a finding of lint does not hold for an application. UF134 without a fix is `${FLEET_FILES}` without files, which
 * `apply` checks itself, because it depends on the relative paths of Quadlet files too.
 */
export const isResolvedByApply = ({ id, fix }: LintFinding): boolean =>
  resolvedByApply.has(id) || (id === 'UF134' && fix === undefined)
