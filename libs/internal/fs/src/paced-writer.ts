/**
 * Writes a large file without delaying others on the same disk. One `fsync` of a gigabyte holds up every other for
 * seconds, also that of a Raft log, so this flushes as it goes.
 */
import { type FileHandle, writeFile } from 'node:fs/promises'
import { createSerialQueue } from '@cluster/prelude'

const flushEveryBytes = 8 * 1024 * 1024
/** One flush at a time in this thread. Each occupies one of the four threads of Node's pool, which a log needs too. */
const enqueueFlush = createSerialQueue()

/** Appends to an open file. Await each call before the next. */
export function createPacedWriter(file: FileHandle) {
  let unflushedBytes = 0
  let flushing = Promise.resolve()
  return {
    /** The caller may reuse `bytes` afterwards. */
    async write(bytes: Uint8Array): Promise<void> {
      await writeFile(file, bytes)
      unflushedBytes += bytes.length
      if (unflushedBytes < flushEveryBytes) return
      unflushedBytes = 0
      await flushing
      flushing = enqueueFlush(() => file.datasync())
      // The next call reports the error.
      flushing.catch(() => undefined)
    },
    /** Resolves when all that was written is on the disk. */
    async flush(): Promise<void> {
      await flushing
      await file.sync()
    },
  }
}
