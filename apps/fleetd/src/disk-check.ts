/** Tells whether the directories that units need can be written, without writing: an idle machine leaves its disk alone. */
import { access, constants, statfs } from 'node:fs/promises'
import { dirname } from 'node:path'
import { errnoOf } from '@cluster/prelude'

/** Less than this does not hold the files of an ordinary unit. */
const freeBytesMin = 256 * 1024

/** Why the first of these directories cannot be written; `undefined` if all can. Never rejects. */
export async function findUnwritableDirectory(directories: readonly string[]): Promise<string | undefined> {
  return (await Promise.all(directories.map(checkDirectory))).find((problem) => problem !== undefined)
}

async function checkDirectory(path: string): Promise<string | undefined> {
  try {
    await access(path, constants.W_OK)
    // `bfree` includes the blocks that are reserved for root. Some file systems count neither blocks nor inodes.
    const { blocks, bfree, bsize, files, ffree } = await statfs(path)
    if (blocks > 0 && bfree * bsize < freeBytesMin) return `the disk of ${path} is full`
    return files > 0 && ffree === 0 ? `the disk of ${path} has no inode left` : undefined
  } catch (error) {
    if (errnoOf(error) === 'ENOENT' && path !== dirname(path)) return await checkDirectory(dirname(path))
    // A fleetd without root may never have had this directory, and runs the units that need none.
    if (errnoOf(error) === 'EACCES') return undefined
    return `${path} cannot be written (${errnoOf(error)})`
  }
}
