/** Has the disk space for writes of clients? Logs each change once. */
import type { Logger } from '@cluster/prelude'

export type DiskSpaceCheckOptions = {
  readonly hasRoom: () => boolean
  /** Before and after, nobody asks for a write. */
  readonly isServing: () => boolean
  readonly log: Logger
  /** Where log and snapshots are. */
  readonly directory: string
}

/** Returns the check. */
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
