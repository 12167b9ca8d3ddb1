/** A unit as a person names it, and the files that it may be in. */
import { defaultFleetSuffix, parseFleetName } from '@cluster/unit-file'

export type UnitArgument = {
  /** The argument with its suffix; where its file would be. */
  readonly path: string
  /** Its last path element. */
  readonly name: string
  /** The same as it was typed. */
  readonly typed: string
  /** Where further arguments have the same unit: `a/web.service b/web.service`. */
  readonly otherPaths: readonly string[]
}

/** What there is under a path. */
export type FoundFile =
  | { readonly kind: 'absent' }
  | { readonly kind: 'text'; readonly text: string }
  /** There is something, but no text of a unit; `why` names what, `remedy` what to do. */
  | { readonly kind: 'unreadable'; readonly why: string; readonly remedy: string }

export type FoundDropIn = {
  readonly path: string
  readonly file: FoundFile
  /** Whether it is of this very unit, not of its template, of a prefix of its name or of its type. */
  readonly isOwn: boolean
}

/** The files of the units that a person names. */
export type UnitFiles = {
  /** By path: of the units, and of the templates beside them. */
  readonly files: ReadonlyMap<string, FoundFile>
  /** By the path of the unit's file, or of where it would be. */
  readonly dropIns: ReadonlyMap<string, readonly FoundDropIn[]>
}

/** Where the file of a unit may be. */
export const candidatePaths = ({ path, otherPaths }: UnitArgument): readonly string[] => [path, ...otherPaths]

/** The path of `file` in the folder that `path` is in. */
export const siblingPath = (path: string, file: string): string => path.slice(0, path.lastIndexOf('/') + 1) + file

/** The template that a unit is an instance of. */
export function templateOf(name: string): string | undefined {
  const parts = parseFleetName(name)
  return parts?.isInstance === true ? parts.template : undefined
}

export const isTemplate = (name: string): boolean => parseFleetName(name)?.isTemplate === true

const baseName = (path: string): string => path.slice(path.lastIndexOf('/') + 1)

/** `apache@1` → `apache@1.service`; a unit given twice counts once (trap 59), at its first place. */
export function parseUnitArguments(args: readonly string[]): readonly UnitArgument[] {
  const byName = new Map<string, UnitArgument>()
  for (const arg of args) {
    const path = defaultFleetSuffix(arg)
    const name = baseName(path)
    const before = byName.get(name)
    if (before === undefined) byName.set(name, { path, name, typed: baseName(arg), otherPaths: [] })
    else if (before.path !== path) byName.set(name, { ...before, otherPaths: [...before.otherPaths, path] })
  }
  return [...byName.values()]
}

/** Whether a shell would take it for a pattern. No name of a unit has any of these characters. */
export const isPattern = (text: string): boolean => /[*?[{]/.test(text)
