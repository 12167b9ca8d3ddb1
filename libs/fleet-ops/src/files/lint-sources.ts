/** Lints and fixes unit files, Quadlet files and the directories of applications, as `start` and `apply` would read them. */

import {
  type LintFinding,
  type LintLimits,
  type LintReport,
  type LintTargetFacts,
  lintReport,
} from '@cluster/unit-file'
import { fixUnits } from '@cluster/unit-file/internal'
import { type LintSources, readDirectoriesForLint } from './directory-lint.ts'

/** Like `lintReport` of `@cluster/unit-file`. A finding in a unit that is made from a Quadlet file has the line of that file. */
export async function lintSources(
  sources: LintSources,
  target: LintTargetFacts,
  limits?: Partial<LintLimits>,
): Promise<Pick<LintReport, 'findings' | 'omissions'>> {
  const { generated, isPlain, holds, complete } = await readDirectoriesForLint(sources)
  const { findings, omissions } = lintReport([...sources.asked.filter(isPlain), ...generated], target, limits)
  return { findings: complete(findings.filter(holds)), omissions }
}

/**
 * Like `fixUnits` of `@cluster/unit-file`, for the plain unit files among the sources. It writes nothing.
 *
 * @returns `originals` are those files, and `files` their fixed texts in the same order
 */
export async function fixSources(
  sources: LintSources,
  target: LintTargetFacts,
  isWanted: (finding: LintFinding) => boolean = () => true,
) {
  const { isPlain, holds } = await readDirectoriesForLint(sources)
  const originals = sources.asked.filter(isPlain)
  return { originals, ...fixUnits(originals, target, (finding) => isWanted(finding) && holds(finding)) }
}
