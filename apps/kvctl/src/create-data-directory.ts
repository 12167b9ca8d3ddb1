/** Creates new data directories, for `backup` and `import --to`. */

import { randomBytes } from 'node:crypto'
import { open, readdir, rename, rm } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import { ensureDirectory } from '@cluster/fs'
import { isClusterError } from '@cluster/prelude'
import type { Log } from '@cluster/wal'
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
    const parent = await open(dirname(aside), 'r')
    await parent.sync().finally(() => parent.close())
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

/** Generates random, non-zero cluster and member IDs, as hex without leading zeros. */
export const randomClusterAndMemberIds = () => ({ clusterId: newId(), memberId: newId() })

const newId = (): string => (randomBytes(8).readBigUInt64BE() | 1n).toString(16)

/** Runs `work`, then closes the log. If both fail, the error of `work` is thrown. */
export async function runThenCloseWal<T>(log: Log, work: () => Promise<T>): Promise<T> {
  const result = await work().catch((error: unknown) => {
    try {
      log.close()
    } catch {
      // Closing a log also fails after a write has failed; keep the first error.
    }
    throw error
  })
  log.close()
  return result
}
