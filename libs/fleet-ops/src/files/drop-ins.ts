/** Selects the drop-ins next to a unit file, such as `web.service.d/10-memory.conf`. */

import { createUnitTree, findDropIns, systemSearchPath } from '@cluster/unit-file'
import type { FoundDropIn } from './unit-argument.ts'

/**
 * Returns the files that systemd would apply to the unit, in systemd's order. Paths are relative like `files`.
 *
 * @param files the contents of the `*.d` folders, relative to the unit file's folder
 */
export function selectDropIns(files: readonly string[], unit: string): readonly Omit<FoundDropIn, 'file'>[] {
  const tree = createUnitTree(files.map((path) => ({ path: `/${path}`, content: path })))
  const places = findDropIns(tree, { ...systemSearchPath, directories: [''] }, { id: unit, names: [unit] })
  return places.map((place) => ({ path: place.slice(1), isOwn: place.startsWith(`/${unit}.d/`) }))
}
