/**
 * Makes `isForcedNewCluster` act once. A file in the data directory records that the option has been used, and the first
 * start without the option removes it. So an option that is left in the settings cannot split a cluster that has grown
 * again, even if the other members are down at that start.
 */
import { join } from 'node:path'
import { createNodeDisk, type Disk } from '@cluster/wal'
import { ReplicaError } from './errors.ts'

export type ForceMarker = {
  readonly path: string
  readonly isSet: () => boolean
  /** Creates or removes the file durably. @throws ReplicaError `replica/force-marker` */
  readonly set: (isSet: boolean) => void
}

/** Use it only while the log is open, which locks the directory. */
export function createForceMarker(directory: string, disk: Disk = createNodeDisk()): ForceMarker {
  const path = join(directory, '.forced')
  const isSet = (): boolean => disk.stat(path) !== undefined
  const set = (shouldBeSet: boolean): void => {
    try {
      if (shouldBeSet === isSet()) return
      if (shouldBeSet) disk.open(path, 'create').close()
      else disk.unlink(path)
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
