/** The lock of a trust directory. fleetd renews the credentials there, and fleetctl replaces them while fleetd runs. */
import { dirname } from 'node:path'
import { withDirectoryLock } from '@cluster/fs'
import { TrustError } from './errors.ts'
import type { TrustDirectoryPaths } from './trust-paths.ts'

/** Runs `work` while no other process writes the credentials. Not reentrant. @throws `trust/locked` */
export async function withTrustLock<Value>(files: TrustDirectoryPaths, work: () => Promise<Value>): Promise<Value> {
  const directory = dirname(files.certFile)
  const done = await withDirectoryLock(directory, work)
  if (done.ok) return done.value
  const holder = done.error.kind === 'held' ? `process ${done.error.holder.pid}` : 'other processes'
  throw new TrustError('trust/locked', `${directory} is locked by ${holder}`, {
    hint: 'try again when that has finished. If it is stopped or hangs, end it',
  })
}
