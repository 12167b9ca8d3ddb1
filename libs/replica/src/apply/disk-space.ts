/** Checks whether the disk has space for client writes, and logs each change once. */
import type { Logger } from '@cluster/prelude'

export type DiskSpaceCheckOptions = {
  readonly hasRoom: () => boolean
  /** Changes are logged only while the member serves clients. */
  readonly isServing: () => boolean
  readonly log: Logger
  /** The data directory, for the log messages. */
  readonly directory: string
}

/** Returns a function that tells whether the disk has space. */
export function createDiskSpaceCheck({ hasRoom, isServing, log, directory }: DiskSpaceCheckOptions): () => boolean {
  let isFull = false
  return () => {
    const has = hasRoom()
    if (has !== isFull || !isServing()) return has
    isFull = !has
    if (has) log.info('the disk has room again: writes are taken', { directory })
    else log.error('the disk is full: writes are refused until there is room, reads and deletes go on', { directory })
    return has
  }
}
