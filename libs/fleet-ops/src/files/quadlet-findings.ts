/** Lints Quadlet files. The files of one folder are translated together, because they refer to each other. */

import { type QuadletProblem, translateQuadlet } from '@cluster/quadlet'
import { decodeBytes, type LintFile, type LintFinding, parseUnitFile } from '@cluster/unit-file'
import { quadletSuffix } from './quadlet-types.ts'
import type { UnitFileReader } from './read-unit-files.ts'
import { readNeighbours } from './unit-folder.ts'

/** Whether the file is a Quadlet file, or a drop-in of one. */
export const isQuadletFile = ({ path }: LintFile): boolean => quadletSuffix.test(path.replace(/\.d\/[^/]*$/, ''))

export async function lintQuadletFiles(
  asked: readonly LintFile[],
  files: UnitFileReader,
): Promise<readonly LintFinding[]> {
  const folderOf = (path: string): string => path.replace(/(?:[^/]*\.d\/)?[^/]*$/, '')
  const texts = new Map(asked.map(({ path, text }) => [path, typeof text === 'string' ? text : decodeBytes(text)]))
  const findings: LintFinding[] = []
  for (const folder of new Set([...texts.keys()].map(folderOf))) {
    const beside = (await readNeighbours(files, folder)).files.map((file) => ({ ...file, path: folder + file.path }))
    const own = [...texts].filter(([path]) => folderOf(path) === folder).map(([path, text]) => ({ path, text }))
    const { problems } = translateQuadlet([...own, ...beside.filter(({ path }) => !texts.has(path))])
    for (const problem of problems) {
      const text = texts.get(problem.path)
      if (text !== undefined) findings.push(findingOf(problem, text))
    }
  }
  return findings
}

function findingOf({ path, line, severity, message, remedy }: QuadletProblem, text: string): LintFinding {
  const lines = parseUnitFile(text).blocks.flatMap((block) => block.lines)
  const end = { line, column: (lines[line - 1]?.text.length ?? 0) + 1 }
  const id = severity === 'error' ? 'QL001' : 'QL002'
  return { id, severity, path, range: { start: { line, column: 1 }, end }, message, remedy }
}
