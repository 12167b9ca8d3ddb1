/** Parses unit arguments, and describes the local files that they refer to. */
import { parseFleetName, withDefaultServiceSuffix } from '@cluster/unit-file/internal'

/** A unit as an operator has given it, by name or by path; see `parseUnitArguments`. */
export type UnitArgument = {
  /** The argument with its type suffix: the path of the unit file, if there is one. */
  readonly path: string
  /** The unit name: the last element of `path`. */
  readonly name: string
  /** The last path element as typed, without an added suffix. */
  readonly typed: string
  /** Paths of other arguments that name the same unit, as in `a/web.service b/web.service`. */
  readonly otherPaths: readonly string[]
}

/** The result of reading a path. */
export type FileReadResult =
  | { readonly kind: 'absent' }
  | { readonly kind: 'text'; readonly text: string; readonly locate?: LineLocator | undefined }
  /** The path exists, but cannot be read as a unit file. */
  | { readonly kind: 'unreadable'; readonly why: string; readonly remedy: string }

/** For a generated text: finds the line of the user's own file that one of its lines comes from. */
export type LineLocator = (line: string) => { readonly file: string; readonly line: number; readonly text: string }

/** A drop-in (`*.conf`) that applies to a local unit file, with the result of reading it. */
export type FoundDropIn = {
  readonly path: string
  readonly file: FileReadResult
  /** True for `NAME.d/`; false if the drop-in is shared through a template, a name prefix or the unit type. */
  readonly isOwn: boolean
}

/** The local files of a command's unit arguments. */
export type UnitFiles = {
  /** Unit files and the templates next to them, by path. */
  readonly files: ReadonlyMap<string, FileReadResult>
  /** Drop-ins, by the path of the unit file, which need not exist. */
  readonly dropIns: ReadonlyMap<string, readonly FoundDropIn[]>
}

/** All paths that the arguments gave for this unit. */
export const unitArgumentPaths = ({ path, otherPaths }: UnitArgument): readonly string[] => [path, ...otherPaths]

/** The path of `file` in the folder that `path` is in. */
export const siblingPath = (path: string, file: string): string => path.slice(0, path.lastIndexOf('/') + 1) + file

/** The template name of an instance: `web@1.service` → `web@.service`. `undefined` for other units. */
export function templateNameOfInstance(name: string): string | undefined {
  const parts = parseFleetName(name)
  return parts?.isInstance === true ? parts.template : undefined
}

/** The path of a unit's file and, for an instance, that of the template in the same folder. */
export function unitAndTemplatePaths(path: string, name: string): readonly string[] {
  const template = templateNameOfInstance(name)
  return template === undefined ? [path] : [path, siblingPath(path, template)]
}

export const isTemplate = (name: string): boolean => parseFleetName(name)?.isTemplate === true

/** The last element of a path. */
export const baseName = (path: string): string => path.slice(path.lastIndexOf('/') + 1)

/**
 * Adds the default suffix (`apache@1` → `apache@1.service`), and merges duplicates into the first occurrence
 * (docs/rules/fleet.md trap 59).
 */
export function parseUnitArguments(args: readonly string[]): readonly UnitArgument[] {
  const byName = new Map<string, UnitArgument>()
  for (const arg of args) {
    const path = withDefaultServiceSuffix(arg)
    const name = baseName(path)
    const before = byName.get(name)
    if (before === undefined) byName.set(name, { path, name, typed: baseName(arg), otherPaths: [] })
    else if (before.path !== path) byName.set(name, { ...before, otherPaths: [...before.otherPaths, path] })
  }
  return [...byName.values()]
}

/** Whether the text has glob characters. Unit names never do. */
export const isGlobPattern = (text: string): boolean => /[*?[{]/.test(text)
