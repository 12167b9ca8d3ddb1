/** Reads the local files of the units that a command names. */

import type { SourceTree } from '@cluster/rollout'
import { hasFleetUnitType } from '@cluster/unit-file/internal'
import {
  type FileReadResult,
  type FoundDropIn,
  isGlobPattern,
  type UnitArgument,
  type UnitFiles,
  unitAndTemplatePaths,
  unitArgumentPaths,
} from './unit-argument.ts'

/** A local directory: the last element of its absolute path, and its contents. */
export type LocalDirectory = {
  readonly name: string
  readonly tree: SourceTree
  /** Its absolute path without links, if it is on a disk. */
  readonly realPath?: string | undefined
}

/** Reads local unit files. fleetctl implements it with the file system; see {@link createMemoryFileReader}. */
export type UnitFileReader = {
  /** Reads a unit file. A missing or unreadable file is a result, not an error. */
  readonly read: (path: string) => Promise<FileReadResult>
  /** The drop-ins next to a unit file, in the order in which systemd applies them. The unit file need not exist. */
  readonly dropIns: (path: string) => Promise<readonly FoundDropIn[]>
  /** Whether there is a file or a directory at this path. */
  readonly exists: (path: string) => Promise<boolean>
  /** Opens a directory; `''` is the working directory. `undefined` if the path leads to none. */
  readonly openDirectory: (path: string) => Promise<LocalDirectory | undefined>
  /** The name of the Compose project in a file at the top of a directory. Without it, the directory's name counts. */
  readonly readProjectName?: (
    directory: LocalDirectory,
    file: string,
    isFileNamed: boolean,
  ) => Promise<string | undefined>
  /** Paths of the files that match a shell pattern. A backslash does not escape, because unit names contain it. */
  readonly glob: (pattern: string) => Promise<readonly string[]>
}

/** A reader of unit texts by path. It has no folders or drop-ins, and no pattern matches. */
export const createMemoryFileReader = (texts: ReadonlyMap<string, string>): UnitFileReader => ({
  read: async (path) => {
    const text = texts.get(path)
    return text === undefined ? { kind: 'absent' } : { kind: 'text', text }
  },
  dropIns: async () => [],
  exists: async (path) => texts.has(path),
  openDirectory: async () => undefined,
  glob: async () => [],
})

/** Reads every file that the arguments may need: the unit files, their templates and their drop-ins. */
export async function readUnitFiles(files: UnitFileReader, units: readonly UnitArgument[]): Promise<UnitFiles> {
  const places = units.flatMap(unitArgumentPaths)
  const paths = units.flatMap((unit) =>
    unitArgumentPaths(unit).flatMap((path) => unitAndTemplatePaths(path, unit.name)),
  )
  const readAll = async <Read>(from: readonly string[], read: (path: string) => Promise<Read>) =>
    new Map(await Promise.all([...new Set(from)].map(async (path) => [path, await read(path)] as const)))
  const [texts, dropIns] = await Promise.all([readAll(paths, files.read), readAll(places, files.dropIns)])
  return { files: texts, dropIns }
}

/**
 * Expands quoted patterns such as `units/*.service` to the matching unit files, sorted. An argument that names an
 * existing file, or matches nothing, is kept.
 */
export async function expandFileGlobs(args: readonly string[], files: UnitFileReader): Promise<readonly string[]> {
  const expanded = await Promise.all(
    args.map(async (arg) => {
      if (!isGlobPattern(arg) || (await files.exists(arg))) return [arg]
      const matches = (await files.glob(arg)).filter(hasFleetUnitType)
      return matches.length === 0 ? [arg] : [...matches].sort()
    }),
  )
  return expanded.flat()
}
