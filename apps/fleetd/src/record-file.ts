/** A file for state that must survive a crash of fleetd. If it is below /run, a reboot clears it. */

import { readFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { FleetError, type RecordStore } from '@cluster/fleet'
import { ensureDirectory, writeFileAtomic } from '@cluster/fs'

/** A `RecordStore` in the file `path`. Each write replaces the file atomically. */
export function createRecordFile(path: string): RecordStore {
  return {
    async read() {
      try {
        return await readFile(path, 'utf8')
      } catch (cause) {
        if (isMissing(cause)) return undefined
        throw failure(path, 'read', cause)
      }
    },
    async write(text) {
      try {
        ensureDirectory(dirname(path))
        await writeFileAtomic(path, text, { mode: 0o600 })
      } catch (cause) {
        throw failure(path, 'written', cause)
      }
    },
  }
}

const isMissing = (error: unknown): boolean => error instanceof Error && 'code' in error && error.code === 'ENOENT'

const failure = (path: string, what: 'read' | 'written', cause: unknown): FleetError =>
  new FleetError('fleet/local-record', `${path} cannot be ${what}`, {
    hint: 'check that the directory exists and that this user can write to it',
    cause,
  })
