/** A directory of secrets in memory: `HASH/NAME`. Only its owner can enter it, but a mount of a set is readable by all. */
import { chmod, readdir, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { ensureDirectoryAsync } from './ensure-directory.ts'
import { ensureVolatileDirectory } from './volatile-directory.ts'
import { isAtomicWriteTempName, writeFileAtomic } from './write-file-atomic.ts'

const isSha256 = (name: string): boolean => /^[0-9a-f]{64}$/.test(name)

/**
 * Keeps sets of secrets below `root`, which it creates when it first needs it. A set named `HASH.SUFFIX` is not listed. Calls for one set must not overlap. All
 * methods throw the system's errors, and all that use a set refuse a `root` that is not on ramfs or tmpfs.
 */
export function createSecretSetDirectory(root: string) {
  function directoryOf(sha256: string): string {
    if (!isSha256(sha256.replace(/\.[a-z]+$/, ''))) throw new RangeError(`"${sha256}" is not a SHA-256`)
    ensureVolatileDirectory(root, 0o700)
    return join(root, sha256)
  }

  return {
    /** All sets, also incomplete ones. */
    list: async (): Promise<readonly string[]> => (await entriesOf(root)).map(({ name }) => name).filter(isSha256),
    /** The values that a set has, by name. */
    async read(sha256: string): Promise<ReadonlyMap<string, Uint8Array>> {
      const directory = directoryOf(sha256)
      const values = new Map<string, Uint8Array>()
      for (const entry of await entriesOf(directory)) {
        if (!entry.isFile() || isAtomicWriteTempName(entry.name)) continue
        values.set(entry.name, await readFile(join(directory, entry.name)))
      }
      return values
    },
    /** Writes each value atomically. The set's directory is never replaced, because a container may have mounted it. */
    async write(sha256: string, values: ReadonlyMap<string, Uint8Array>): Promise<void> {
      const directory = directoryOf(sha256)
      await ensureDirectoryAsync(directory)
      await chmod(directory, 0o755)
      for (const [name, value] of values) {
        if (!/^[^./\0][^/\0]*$/.test(name)) throw new RangeError(`"${name}" cannot be the name of a secret`)
        // docker creates a directory for a mount whose source is missing.
        await rm(join(directory, name), { recursive: true, force: true })
        await writeFileAtomic(join(directory, name), value, { mode: 0o444 })
      }
    },
    remove: async (sha256: string): Promise<void> => await rm(directoryOf(sha256), { recursive: true, force: true }),
  }
}

const entriesOf = (directory: string) =>
  readdir(directory, { withFileTypes: true }).catch((error: NodeJS.ErrnoException) =>
    error.code === 'ENOENT' ? [] : Promise.reject(error),
  )
