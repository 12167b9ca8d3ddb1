/** Reads what is on this computer of the units that a person names. */
import { besides, placesOf, templateOf, type UnitArgument, type UnitFiles } from '@cluster/fleet-ops'
import type { LocalFiles } from './local-files.ts'

/** Reads the files that a submission of these units may look at. */
export async function readLocalUnits(files: LocalFiles, units: readonly UnitArgument[]): Promise<UnitFiles> {
  const places = units.flatMap(placesOf)
  const paths = units.flatMap((unit) => {
    const template = templateOf(unit.name)
    return placesOf(unit).flatMap((path) => (template === undefined ? [path] : [path, besides(path, template)]))
  })
  const readAll = async <Read>(
    from: readonly string[],
    read: (path: string) => Promise<Read>,
  ): Promise<ReadonlyMap<string, Read>> =>
    new Map(await Promise.all([...new Set(from)].map(async (path) => [path, await read(path)] as const)))
  const [texts, dropIns] = await Promise.all([readAll(paths, files.read), readAll(places, files.dropIns)])
  return { files: texts, dropIns }
}
