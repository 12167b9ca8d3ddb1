/** Reports the failures of reading backups and data directories as kvctl's own. */

import { isClusterError } from '@cluster/prelude'
import { createNodeDisk, inspectLog, type LogInspection } from '@cluster/wal'
import { kvctlError } from './failure.ts'
import { describeFileError } from './file-errors.ts'

/** Lists the log and the snapshots. @throws KvctlError if the path is not a data directory or cannot be read */
export const inspectDataDirectory = (directory: string): LogInspection =>
  withFileErrors('read', directory, () => inspectLog(createNodeDisk(), directory))

/** Runs `use`. @throws KvctlError, which names the verb and the path for an error of the system */
export function withFileErrors<Value>(verb: string, path: string, use: () => Value): Value {
  try {
    return use()
  } catch (error) {
    if (isClusterError(error)) throw kvctlError(error.message, error.hint)
    throw kvctlError(describeFileError(verb, path, error))
  }
}
