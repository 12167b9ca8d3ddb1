/** Where this machine keeps large files, and whether it does so as a member. */
import { dirname, join } from 'node:path'
import type { LargeFileOptions } from '@cluster/fleet'
import { createLargeFileDirectory } from '@cluster/fs'
import type { FleetdConfig } from './config.ts'
import type { openMemberDialer } from './member-dialer.ts'
import type { TrustStoreParts } from './trust.ts'

type Parts = Pick<TrustStoreParts, 'listPeers'> & {
  readonly machine: string
  readonly fileSetsDirectory: string
  readonly dialer: Awaited<ReturnType<typeof openMemberDialer>> | undefined
}

/** `undefined` in a classic cluster. */
export function chooseLargeFiles(
  { storeDir, largeFilesQuota: quotaBytes }: FleetdConfig,
  { machine, fileSetsDirectory, dialer, listPeers }: Parts,
): LargeFileOptions | undefined {
  if (dialer === undefined && storeDir === '') return undefined
  // A member that has never started has no name, and no vote.
  const listMembers = async () => (await listPeers?.())?.flatMap(({ name }) => name || []) ?? [machine]
  return {
    // On the file system of the file sets, whose free space it checks too.
    storage: createLargeFileDirectory(join(dirname(fileSetsDirectory), 'large-files')),
    peers: dialer && { list: dialer.listMembers, get: dialer.get },
    member: storeDir === '' && listPeers === undefined ? undefined : { listMembers, quotaBytes },
  }
}
