/** Locks a data directory, and reports a conflict as a `WalError`. */
import { lockDirectory, lockSubdirectory } from '@cluster/fs'
import type { DiskLock } from './disk.ts'
import { WalError } from './errors.ts'

/**
 * Locks `directory`, which must exist.
 *
 * @throws WalError `wal/in-use`, naming the process that holds the lock
 */
export function lockDataDirectory(directory: string): DiskLock {
  const lock = lockDirectory(directory)
  if (lock.ok) return lock.value
  const conflict = lock.error
  const lockPath = lockSubdirectory(directory)
  if (conflict.kind === 'contended') {
    const message = `${directory} cannot be locked after ${conflict.attempts} attempts: other processes keep taking it`
    throw new WalError('wal/in-use', message, { hint: `see which processes use ${lockPath}` })
  }
  const { pid, isInOtherNamespace } = conflict.holder
  const where = isInOtherNamespace ? ' of another container' : ''
  throw new WalError('wal/in-use', `${directory} is in use by process ${pid}${where}`, {
    hint: `stop that process, or use another directory; if you are sure that it does not run anywhere, delete ${lockPath}`,
  })
}
