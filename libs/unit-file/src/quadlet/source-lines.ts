/** Maps the lines of a generated unit back to the user's files, which are the only ones that messages may cite. */
import { checkStandaloneUnit } from '../fleet/check-unit.ts'
import type { QuadletUnit } from './cluster-units.ts'
import { fileError, type QuadletProblem } from './problem.ts'
import { type QuadletLine, readSections, type Section } from './sections.ts'
import type { QuadletFile } from './translate.ts'
import { dropInsOf } from './unit-sources.ts'

/** A line of one of the user's files. `isVerbatim`: the generated unit has the same line. */
export type SourceLine = {
  readonly path: string
  readonly line: number
  readonly text: string
  readonly isVerbatim: boolean
}

/**
 * Finds the line that a generated line comes from.
 *
 * @param generated `Key=value` or `[Section]`, possibly cut off with `…`
 * @param part the piece of it that a message is about, such as a variable or a path
 */
export type SourceLineFinder = (generated: string, part?: string) => SourceLine

const collapse = (text: string): string =>
  text
    .trim()
    .replace(/\s*=\s*/, '=')
    .replace(/\s+/g, ' ')
const textOf = ({ key, value }: QuadletLine): string => `${key}=${value}`

/** Creates the finder for the unit `name` that is made from the file `path`. A line without a source maps to `Image=`. */
export function createSourceLineFinder(files: readonly QuadletFile[], name: string, path: string): SourceLineFinder {
  const own = [...files.filter((file) => file.path === path), ...dropInsOf(files, name, path)]
  return (generated, part = '') => {
    const sections: Section[] = []
    for (const file of own) readSections(file.path, file.text, sections)
    const lines = sections.flatMap((section) => section.lines).filter(({ key }) => key !== undefined)
    const wanted = collapse(generated)
    const isSame = (text: string): boolean =>
      wanted.endsWith('…') ? collapse(text).startsWith(wanted.slice(0, -1)) : collapse(text) === wanted
    const same = lines.findLast((line) => isSame(textOf(line)))
    if (same !== undefined) return { path: same.path, line: same.line, text: textOf(same), isVerbatim: true }
    for (const file of own) {
      const line = file.text.split('\n').findIndex(isSame) + 1
      if (line > 0) return { path: file.path, line, text: wanted, isVerbatim: true }
    }
    const found =
      lines.find(({ key, value }) => part.length > 1 && key !== 'Description' && value.includes(part)) ??
      lines.findLast(({ key }) => wanted.startsWith(`${key}=`)) ??
      lines.findLast(({ key = '' }) => /^(?:Image|Rootfs|Yaml|ImageTag)$/.test(key))
    return found === undefined
      ? { path, line: 1, text: own[0]?.text.split('\n')[0] ?? '', isVerbatim: false }
      : { path: found.path, line: found.line, text: textOf(found), isVerbatim: false }
  }
}

/** Checks the finished units as `start` and fleetd will, and reports each refusal at the line of the user's file. */
export function checkGeneratedUnits(
  units: readonly QuadletUnit[],
  files: readonly QuadletFile[],
): readonly QuadletProblem[] {
  return units.flatMap(({ name, text, path = files[0]?.path ?? name }) => {
    const checked = checkStandaloneUnit(name, [{ path: name, text }])
    if (checked.ok) return []
    const { place, message, remedy } = checked.error
    const at = place && createSourceLineFinder(files, name, path)(text.split('\n')[place.line - 1] ?? '')
    return [fileError('bad-value', at?.path ?? path, at?.line ?? 1, message, remedy)]
  })
}
