/** Selects the drop-ins next to a unit file, such as `web.service.d/10-memory.conf`. */

import { findDropIns } from './drop-ins.ts'
import { createUnitTree } from './unit-tree.ts'

/**
 * Returns the files that systemd would apply to the unit, in systemd's order. Paths are relative like `files`. `isOwn`
 * is false for a drop-in that is shared through a template, a name prefix or the unit type.
 *
 * @param files the contents of the `*.d` folders, relative to the unit file's folder
 */
export function selectDropIns(
  files: readonly string[],
  unit: string,
): readonly { readonly path: string; readonly isOwn: boolean }[] {
  const tree = createUnitTree(files.map((path) => ({ path: `/${path}`, content: path })))
  const places = findDropIns(tree, { directories: [''] }, { id: unit, names: [unit] })
  return places.map((place) => ({ path: place.slice(1), isOwn: place.startsWith(`/${unit}.d/`) }))
}
