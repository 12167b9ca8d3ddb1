/** Finds out from the files of this machine whether a unit is confined, also before the unit is loaded. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { selectDropIns } from '@cluster/unit-file/internal'
import { isConfined, readServiceOptions } from './confinement.ts'

/** Whether the unit's file or a drop-in in these directories confines it. An unreadable one counts as confining. */
export function hasConfiningFile(unit: string, folders: readonly string[]): boolean {
  try {
    return folders.filter(existsSync).some((folder) => {
      const names = readdirSync(folder)
      const dropIns = names
        .filter((name) => name.endsWith('service.d'))
        .flatMap((name) => readdirSync(join(folder, name)).map((file) => `${name}/${file}`))
      const files = [...names.filter((name) => name === unit), ...selectDropIns(dropIns, unit).map(({ path }) => path)]
      return files.some((file) => isConfined(readServiceOptions(readFileSync(join(folder, file), 'utf8'))))
    })
  } catch {
    return true
  }
}
