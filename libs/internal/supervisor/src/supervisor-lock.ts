/** Allows one supervisor per directory. The lock also records the supervisor's protocol version. */

import { type DirectoryLock, lockDirectory, readLockHolder } from '@cluster/fs'
import { tryOrUndefined } from '@cluster/prelude'
import { SystemdError } from '@cluster/unit-manager'
import type { ProcessIdentity } from './service/process-table.ts'
import { protocolVersion } from './wire.ts'

/** The identity and protocol version of a supervisor process. */
export type LockHolder = ProcessIdentity & { readonly version: number }

/** The supervisor that holds the lock; undefined if there is none, or if it is another user's or in another container. */
export function findRunningSupervisor(directory: string): LockHolder | undefined {
  const holder = tryOrUndefined(() => readLockHolder(directory))
  if (holder?.label === undefined || holder.isInOtherNamespace) return undefined
  return { pid: holder.pid, startTicks: Number(holder.startTime), version: Number(holder.label) }
}

/** Acquires the directory's lock. Returns undefined if a running supervisor holds it. */
export function tryLockSupervisor(directory: string): DirectoryLock | undefined {
  try {
    const lock = lockDirectory(directory, String(protocolVersion))
    return lock.ok ? lock.value : undefined
  } catch (cause) {
    throw new SystemdError('systemd/directory', `cannot lock ${directory}`, {
      hint: 'the directory of the process manager must be writable',
      cause,
    })
  }
}
