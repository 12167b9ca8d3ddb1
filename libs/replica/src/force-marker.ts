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
 * Returns the marker of the log that `owner` identifies. `rm -r DIRECTORY/*` leaves the file behind, and a backup that is
 * then restored there must ignore it. Use it only while the log is open, which locks the directory.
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
    // A file that a crash or a full disk has cut short counts as set: forcing twice is the worse mistake.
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
