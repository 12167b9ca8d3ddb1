/** `StateDirectory=`, `CacheDirectory=`, `LogsDirectory=` and `RuntimeDirectory=`, as in systemd.exec(5). */
import { closeSync, constants, existsSync, fchmodSync, fchownSync, mkdirSync, openSync, rmSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { ensureDirectory } from '@cluster/fs'
import { tryOrUndefined } from '@cluster/prelude'
import type { Environment } from '@cluster/unit-file/internal'
import type { ServiceDefinition } from '@cluster/unit-manager'

/** `$STATE_DIRECTORY` and the like, for the directories that the service has. */
export const directoryVariables = ({ directories }: ServiceDefinition): Environment =>
  new Map(
    directories
      .filter(({ names }) => names.length > 0)
      .map(({ kind, base, names }) => [
        `${kind.toUpperCase()}_DIRECTORY`,
        names.map((name) => join(base, name)).join(':'),
      ]),
  )

/**
 * Creates the service's directories, and gives them to its user and group.
 *
 * @throws the system's errors
 */
export function createDirectories(
  { directories }: ServiceDefinition,
  { uid = -1, gid = -1 }: { readonly uid?: number | undefined; readonly gid?: number | undefined },
): void {
  for (const { base, names, mode } of directories) {
    for (const name of names) {
      withDirectory(base, name, (descriptor) => {
        fchownSync(descriptor, uid, gid)
        fchmodSync(descriptor, mode)
      })
    }
  }
}

/** Removes the directories of `RuntimeDirectory=`, as far as possible. */
export function removeRuntimeDirectories({ directories }: ServiceDefinition): void {
  for (const { base, names } of directories.filter(({ kind }) => kind === 'Runtime')) {
    for (const name of names) {
      const remove = (parent: number) => rmSync(pathIn(parent, basename(name)), { recursive: true, force: true })
      tryOrUndefined(() => withDirectory(base, dirname(name), remove))
    }
  }
}

const pathIn = (descriptor: number, name: string): string => `/proc/self/fd/${descriptor}/${name}`

/** Creates and opens `base/name`. It follows no link in `name`, because another unit's user may own a part of it. */
function withDirectory(base: string, name: string, use: (descriptor: number) => void): void {
  ensureDirectory(base, 0o755)
  let descriptor = openSync(base, constants.O_DIRECTORY)
  try {
    for (const part of name.split('/')) {
      const parent = descriptor
      if (!existsSync(pathIn(parent, part))) mkdirSync(pathIn(parent, part), 0o755)
      descriptor = openSync(pathIn(parent, part), constants.O_DIRECTORY | constants.O_NOFOLLOW)
      closeSync(parent)
    }
    use(descriptor)
  } finally {
    closeSync(descriptor)
  }
}
