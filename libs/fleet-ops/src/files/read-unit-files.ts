/** Reads what is on this computer of the units that a person names. */
import { hasFleetUnitType } from '@cluster/unit-file'
import {
  candidatePaths,
  type FoundDropIn,
  type FoundFile,
  isPattern,
  siblingPath,
  templateOf,
  type UnitArgument,
  type UnitFiles,
} from './unit-argument.ts'

/** The port to local unit files. fleetctl implements it with the file system; see also {@link memoryFiles}. */
export type UnitFileReader = {
  readonly read: (path: string) => Promise<FoundFile>
  /** The drop-ins beside a unit's file, in the order in which they apply; the file itself need not be there. */
  readonly dropIns: (path: string) => Promise<readonly FoundDropIn[]>
  readonly exists: (path: string) => Promise<boolean>
  readonly isFolder: (path: string) => Promise<boolean>
  /** Paths of files that match, as a shell would find them; a backslash is an ordinary character. */
  readonly glob: (pattern: string) => Promise<readonly string[]>
}

/** A reader of unit texts by path. It has no folders or drop-ins, and no pattern matches. */
export const memoryFiles = (texts: ReadonlyMap<string, string>): UnitFileReader => ({
  read: async (path) => {
    const text = texts.get(path)
    return text === undefined ? { kind: 'absent' } : { kind: 'text', text }
  },
  dropIns: async () => [],
  exists: async (path) => texts.has(path),
  isFolder: async () => false,
  glob: async () => [],
})

/** Reads the files that a submission of these units may look at. */
export async function readUnitFiles(files: UnitFileReader, units: readonly UnitArgument[]): Promise<UnitFiles> {
  const places = units.flatMap(candidatePaths)
  const paths = units.flatMap((unit) => {
    const template = templateOf(unit.name)
    return candidatePaths(unit).flatMap((path) =>
      template === undefined ? [path] : [path, siblingPath(path, template)],
    )
  })
  const readAll = async <Read>(
    from: readonly string[],
    read: (path: string) => Promise<Read>,
  ): Promise<ReadonlyMap<string, Read>> =>
    new Map(await Promise.all([...new Set(from)].map(async (path) => [path, await read(path)] as const)))
  const [texts, dropIns] = await Promise.all([readAll(paths, files.read), readAll(places, files.dropIns)])
  return { files: texts, dropIns }
}

/**
 * Patterns that no shell has expanded, such as `units/*.service`, replaced by the unit files they match, in order of
 * name. An argument that names a file, or matches none, stays as it is.
 */
export async function expandPatterns(args: readonly string[], files: UnitFileReader): Promise<readonly string[]> {
  const expanded = await Promise.all(
    args.map(async (arg) => {
      if (!isPattern(arg) || (await files.exists(arg))) return [arg]
      const matches = (await files.glob(arg)).filter(hasFleetUnitType)
      return matches.length === 0 ? [arg] : [...matches].sort()
    }),
  )
  return expanded.flat()
}
