/** The drop-ins that lie beside a unit's file: `web.service.d/10-memory.conf` and the like. */
import { createUnitTree, findDropIns, systemSearchPath } from '@cluster/unit-file'

export type DropInPlace = {
  /** From the folder of the unit's file. */
  readonly path: string
  /** Whether it is of this very unit, not of its template, of a prefix of its name or of its type. */
  readonly isOwn: boolean
}

/**
 * Those of the files that systemd would apply to a unit beside them, in its order.
 *
 * @param files what is in the folders `*.d`, from the folder of the unit's file: `web.service.d/10-memory.conf`
 */
export function dropInsAmong(files: readonly string[], unit: string): readonly DropInPlace[] {
  const tree = createUnitTree(files.map((path) => ({ path: `/${path}`, content: path })))
  const places = findDropIns(tree, { ...systemSearchPath, directories: [''] }, { id: unit, names: [unit] })
  return places.map((place) => ({ path: place.slice(1), isOwn: place.startsWith(`/${unit}.d/`) }))
}
