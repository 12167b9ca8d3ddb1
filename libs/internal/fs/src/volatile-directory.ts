/** Directories whose content never reaches a disk's file system. */
import { chmodSync, lstatSync, statfsSync } from 'node:fs'
import { dirname } from 'node:path'
import { ensureDirectory } from './ensure-directory.ts'

/** `TMPFS_MAGIC` and `RAMFS_MAGIC` of statfs(2). */
const volatileTypes = [0x01021994, 0x858458f6]

/**
 * Creates a directory with exactly this mode, and checks that it is in memory and belongs to this process's user. It may
 * be in a directory that everybody can write, such as /dev/shm.
 *
 * @throws if it is on another file system than ramfs or tmpfs, is a link, or belongs to another user; the system's errors
 */
export function ensureVolatileDirectory(path: string, mode: number): void {
  ensureDirectory(dirname(path))
  ensureDirectory(path, mode)
  const stats = lstatSync(path)
  if (!stats.isDirectory() || stats.uid !== process.getuid?.()) throw new Error(`${path} is a link, or another user's`)
  if (!volatileTypes.includes(statfsSync(path).type >>> 0)) throw new Error(`${path} is not on ramfs or tmpfs`)
  if ((stats.mode & 0o777) !== mode) chmodSync(path, mode)
}
