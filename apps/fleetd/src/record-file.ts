/** A file for state that must survive a crash of fleetd. If it is below /run, a reboot clears it. */

import { constants } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { type CheckpointStorage, FleetError } from '@cluster/fleet'
import { ensureDirectoryAsync, writeFileAtomic } from '@cluster/fs'

/** Keeps fleetd's crash-recovery state in the file `path`. Each write replaces the file atomically. */
export const createCheckpointFile = (path: string): CheckpointStorage => createStateFile(path, { mode: 0o600 })

/** A file that programs without rights, such as the name server, must find whole after a power cut. */
export const createDurableFile = (path: string): CheckpointStorage =>
  createStateFile(path, { mode: 0o644, fsync: true })

/** The same for a file that only fleetd reads. */
export const createPrivateDurableFile = (path: string): CheckpointStorage =>
  createStateFile(path, { mode: 0o600, fsync: true })

function createStateFile(path: string, options: Parameters<typeof writeFileAtomic>[2]): CheckpointStorage {
  return {
    read: () =>
      readWithoutAccessTime(path).catch((cause: NodeJS.ErrnoException) => {
        if (cause.code === 'ENOENT') return undefined
        throw failure(path, 'read', cause)
      }),
    async write(text) {
      try {
        await ensureDirectoryAsync(dirname(path))
        await writeFileAtomic(path, text, options)
      } catch (cause) {
        throw failure(path, 'written', cause)
      }
    },
  }
}

/** An updated access time would make an idle machine flush its disk. Only the file's owner may prevent it. */
const readWithoutAccessTime = (path: string): Promise<string> =>
  readFile(path, { encoding: 'utf8', flag: constants.O_RDONLY | constants.O_NOATIME }).catch(
    (error: NodeJS.ErrnoException) => (error.code === 'EPERM' ? readFile(path, 'utf8') : Promise.reject(error)),
  )

const failure = (path: string, what: 'read' | 'written', cause: unknown): FleetError =>
  new FleetError('fleet/local-record', `${path} cannot be ${what}`, {
    hint: 'check that the directory exists and that this user can write to it',
    cause,
  })
