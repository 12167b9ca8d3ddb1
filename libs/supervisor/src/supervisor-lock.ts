/** Allows one supervisor per directory: a file with the owner's PID, start time and protocol version. */
import { linkSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { SystemdError } from '@cluster/unit-manager'
import { isAlive, type ProcessIdentity, readProcess } from './service/process-table.ts'
import { protocolVersion } from './wire.ts'

const lockPath = (directory: string): string => join(directory, 'supervisor.lock')

/** The identity and protocol version of a supervisor process. */
export type LockHolder = ProcessIdentity & { readonly version: number }

/** The supervisor named in the lock file, which may be dead; undefined if there is no lock file. */
export const lockHolderOf = (directory: string): LockHolder | undefined => readHolder(lockPath(directory))

/** Acquires the directory's lock. Returns undefined if a running supervisor holds it. */
export function takeLock(directory: string): { readonly release: () => void } | undefined {
  const path = lockPath(directory)
  const own = join(directory, `supervisor.lock.${process.pid}`)
  const startTicks = readProcess(process.pid)?.startTicks ?? 0
  writeFileSync(own, `${process.pid} ${startTicks} ${protocolVersion}\n`, { mode: 0o600 })
  try {
    for (let attempt = 0; attempt < 10; attempt += 1) {
      try {
        // link(2) creates the lock file atomically with its content.
        linkSync(own, path)
        return { release: () => rmSync(path, { force: true }) }
      } catch (error) {
        if (!(error instanceof Error && 'code' in error && error.code === 'EEXIST')) {
          throw new SystemdError('systemd/directory', `cannot lock ${path}`, {
            hint: 'the directory of the process manager must be writable',
            cause: error,
          })
        }
      }
      const holder = readHolder(path)
      if (holder !== undefined && isAlive(holder)) return undefined
      // The lock is stale. If several processes see that, only one rename succeeds; the others retry.
      const abandoned = `${own}.abandoned`
      try {
        renameSync(path, abandoned)
      } catch {
        continue
      }
      const moved = readHolder(abandoned)
      if (moved !== undefined && isAlive(moved)) {
        // Another supervisor took the lock between our check and the rename, so put its file back.
        try {
          linkSync(abandoned, path)
        } finally {
          rmSync(abandoned, { force: true })
        }
        return undefined
      }
      rmSync(abandoned, { force: true })
    }
    return undefined
  } finally {
    rmSync(own, { force: true })
  }
}

function readHolder(path: string): LockHolder | undefined {
  try {
    const [pid, startTicks, version] = readFileSync(path, 'utf8').trim().split(' ').map(Number)
    if (pid === undefined || startTicks === undefined || version === undefined) return undefined
    return { pid, startTicks, version }
  } catch {
    return undefined
  }
}
