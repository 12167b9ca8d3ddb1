/** Selects the drop-ins next to a unit file, such as `web.service.d/10-memory.conf`. */
import { createUnitTree, findDropIns, systemSearchPath } from '@cluster/unit-file'

export type DropInPath = {
  /** Relative to the unit file's folder. */
  readonly path: string
  /** True for `NAME.d/`; false if the drop-in is shared through a template, a name prefix or the unit type. */
  readonly isOwn: boolean
}

/**
 * Returns the files that systemd would apply to the unit, in systemd's order.
 *
 * @param files the contents of the `*.d` folders, relative to the unit file's folder
 */
export function selectDropIns(files: readonly string[], unit: string): readonly DropInPath[] {
  const tree = createUnitTree(files.map((path) => ({ path: `/${path}`, content: path })))
  const places = findDropIns(tree, { ...systemSearchPath, directories: [''] }, { id: unit, names: [unit] })
  return places.map((place) => ({ path: place.slice(1), isOwn: place.startsWith(`/${unit}.d/`) }))
}
