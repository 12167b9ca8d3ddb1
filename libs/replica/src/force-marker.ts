/**
 * Makes `isForcedNewCluster` act once. A file in the data directory records that the option has been used, and the first
 * start without the option removes it. So an option that is left in the settings cannot split a cluster that has grown
 * again, even if the other members are down at that start.
 */
import { join } from 'node:path'
import { createNodeDisk, type Disk, type DiskFile } from '@cluster/wal'
import { ReplicaError } from './errors.ts'

export type ForceNewClusterMarker = {
  readonly path: string
  readonly isSet: () => boolean
  /** Creates or removes the file durably. @throws ReplicaError `replica/force-marker` */
  readonly set: (isSet: boolean) => void
}

/**
 * Returns the `--force-new-cluster` marker file of the log `owner`. It names its owner, because it survives `rm -r
 * DIRECTORY/*` and a restored backup must ignore it. Use it only while the open log locks the directory.
 */
export const createForceNewClusterMarker =
  (directory: string, disk: Disk = createNodeDisk()) =>
  (owner: string): ForceNewClusterMarker => {
    const path = join(directory, '.forced')
    const content = Buffer.from(`${owner}\n`)
    const exists = (): boolean => disk.stat(path) !== undefined
    const withFile = <T>(mode: 'read' | 'create', use: (file: DiskFile) => T): T => {
      const file = disk.open(path, mode)
      try {
        return use(file)
      } finally {
        file.close()
      }
    }
    // A marker truncated by a crash or a full disk counts as set: forcing a new cluster twice is the greater risk.
    const isOwn = (file: DiskFile): boolean => {
      const stored = Buffer.alloc(content.length)
      const length = file.read(stored, 0)
      return stored.subarray(0, length).every((byte, at) => byte === 0 || byte === content[at])
    }
    const isSet = (): boolean => exists() && withFile('read', isOwn)
    const write = (file: DiskFile): void => {
      file.write(content, 0)
      file.sync()
    }
    const set = (shouldBeSet: boolean): void => {
      try {
        if (shouldBeSet ? isSet() : !exists()) return
        if (exists()) disk.unlink(path)
        if (shouldBeSet) withFile('create', write)
        disk.syncDirectory(directory)
      } catch (cause) {
        throw new ReplicaError('replica/force-marker', `${path} cannot be ${shouldBeSet ? 'created' : 'removed'}`, {
          hint: 'check the free space and the permissions of the data directory, then start again',
          cause,
        })
      }
    }
    return { path, isSet, set }
  }
