/** Data directories that are made here: a backup, or what was taken over from an etcd. */
import { randomBytes } from 'node:crypto'
import { open, readdir, rename, rm } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import { ensureDirectory } from '@cluster/fs'
import { isClusterError } from '@cluster/prelude'
import type { Log, LogIdentity } from '@cluster/wal'
import { failed } from './failure.ts'
import { fileFailure } from './file-failure.ts'

/**
 * Makes a directory that appears under its name only when it is whole and on the disk.
 *
 * @param to must not exist, or be empty
 * @param fill makes and fills the directory that it is given
 * @throws KvctlError
 */
export async function makeDirectory(to: string, fill: (aside: string) => Promise<void>): Promise<void> {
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
    if (isClusterError(error)) throw error.code === 'kvctl/failed' ? error : failed(error.message, error.hint)
    throw failed(fileFailure('write', to, error))
  }
}

async function refuseFilled(directory: string): Promise<void> {
  const names = await readdir(directory).catch((error: unknown) => {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return []
    throw failed(fileFailure('open', directory, error))
  })
  if (names.length > 0) throw failed(`${directory} is not empty`, 'name a directory that does not exist yet')
}

/** Ids that nobody has: hex in its shortest form, never zero. */
export const newIdentity = (): Pick<LogIdentity, 'clusterId' | 'memberId'> => ({
  clusterId: newId(),
  memberId: newId(),
})

const newId = (): string => (randomBytes(8).readBigUInt64BE() | 1n).toString(16)

/** Closes a log after the work with it. If both fail, the failure of the work counts. */
export async function closingAfter<T>(log: Log, work: () => Promise<T>): Promise<T> {
  let result: T
  try {
    result = await work()
  } catch (error) {
    try {
      log.close()
    } catch {
      // A log that could not be written cannot be ended in order either.
    }
    throw error
  }
  log.close()
  return result
}
