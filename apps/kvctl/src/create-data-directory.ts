/** Creates new data directories, for `backup` and `import --to`. */

import { readdir, rename, rm } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import { ensureDirectory, flushDirectory } from '@cluster/fs'
import { isClusterError } from '@cluster/prelude'
import { kvctlError } from './failure.ts'
import { describeFileError } from './file-errors.ts'

/**
 * Creates a directory atomically: it appears under its name only when it is complete and flushed.
 *
 * @param to must not exist, or be empty
 * @param fill creates and fills the temporary directory that it is given
 * @throws KvctlError
 */
export async function createDataDirectory(to: string, fill: (aside: string) => Promise<void>): Promise<void> {
  await refuseFilled(to)
  const aside = `${resolve(to)}.partial`
  try {
    ensureDirectory(dirname(aside), 0o700)
    await rm(aside, { recursive: true, force: true })
    await fill(aside)
    await rename(aside, to)
    await flushDirectory(dirname(aside))
  } catch (error) {
    await rm(aside, { recursive: true, force: true }).catch(() => undefined)
    if (isClusterError(error)) throw error.code === 'kvctl/failed' ? error : kvctlError(error.message, error.hint)
    throw kvctlError(describeFileError('write', to, error))
  }
}

async function refuseFilled(directory: string): Promise<void> {
  const names = await readdir(directory).catch((error: unknown) => {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return []
    throw kvctlError(describeFileError('open', directory, error))
  })
  if (names.length > 0) throw kvctlError(`${directory} is not empty`, 'name a directory that does not exist yet')
}
