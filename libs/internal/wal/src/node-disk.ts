/** Disks over node:fs: one with synchronous calls for the log, one with promises for snapshots. */

import {
  closeSync,
  constants,
  fdatasyncSync,
  fstatSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readdirSync,
  readSync,
  renameSync,
  type Stats,
  statfsSync,
  statSync,
  unlinkSync,
  writeSync,
} from 'node:fs'
import { mkdir, open, readdir, rename, stat, unlink } from 'node:fs/promises'
import { errnoOf } from '@cluster/prelude'
import type { AsyncDisk, Disk, DiskEntry, DiskFile, OpenMode } from './disk.ts'
import { lockDataDirectory } from './node-lock.ts'

const { O_CREAT, O_EXCL, O_NOFOLLOW, O_RDONLY, O_RDWR } = constants

const flags: Readonly<Record<OpenMode, number>> = {
  read: O_RDONLY,
  write: O_RDWR | O_NOFOLLOW,
  create: O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW,
}
const fileMode = 0o600
const directoryMode = 0o700

/**
 * Reserves file descriptors for a new segment, its directory and the next spare, so that the log does not fail when the
 * rest of the process exhausts the descriptor limit.
 */
class DescriptorReserve {
  readonly #kept: number[] = []
  #isHeld = false

  hold(): void {
    this.#isHeld = true
    this.refill()
  }

  release(): void {
    this.#isHeld = false
    for (const descriptor of this.#kept.splice(0)) closeSync(descriptor)
  }

  /** Calls `open`. On EMFILE or ENFILE it frees a reserved descriptor and retries. */
  use<T>(open: () => T): T {
    for (;;) {
      try {
        return open()
      } catch (error) {
        const kept = ['EMFILE', 'ENFILE'].includes(errnoOf(error) ?? '') ? this.#kept.pop() : undefined
        if (kept === undefined) throw error
        closeSync(kept)
      }
    }
  }

  /** Tops up the reserve. Call it after closing a file. */
  refill(): void {
    try {
      while (this.#isHeld && this.#kept.length < 3) this.#kept.push(openSync('/dev/null', O_RDONLY))
    } catch {
      // No descriptor is free now; the next `refill` tries again.
    }
  }
}

/** A `Disk` over the synchronous calls of node:fs. It blocks, so use it in a dedicated thread. */
export function createNodeDisk(): Disk {
  const reserve = new DescriptorReserve()
  return {
    open: (path, mode) => {
      const descriptor = reserve.use(() => openSync(path, flags[mode], fileMode))
      return openNodeFile(path, descriptor, () => reserve.refill())
    },
    rename: (from, to) => renameSync(from, to),
    unlink: (path) => unlinkSync(path),
    mkdir: (path) => mkdirSync(path, { mode: directoryMode }),
    syncDirectory: (path) => {
      const directory = reserve.use(() => openSync(path, O_RDONLY))
      try {
        fsyncSync(directory)
      } finally {
        closeSync(directory)
        reserve.refill()
      }
    },
    list: (path) => readdirSync(path).sort(),
    stat: (path) => {
      // `throwIfNoEntry` is not used, because in newer versions of Node it also hides ENOTDIR.
      try {
        return toEntry(statSync(path))
      } catch (error) {
        return undefinedIfMissing(error)
      }
    },
    freeBytes: (path) => {
      const { bavail, bsize } = statfsSync(path)
      return bavail * bsize
    },
    lock: (directory) => {
      const lock = lockDataDirectory(directory)
      reserve.hold()
      return {
        release: () => {
          reserve.release()
          lock.release()
        },
      }
    },
  }
}

function openNodeFile(path: string, opened: number, closed: () => void): DiskFile {
  // Set to -1 on close, so that later calls fail instead of hitting a file that reused the number.
  let descriptor = opened
  return {
    path,
    read: (target, position) => readSync(descriptor, target, 0, target.length, position),
    write: (bytes, position) => writeSync(descriptor, bytes, 0, bytes.length, position),
    sync: () => fdatasyncSync(descriptor),
    isAt: (name) => {
      const own = fstatSync(descriptor, { bigint: true })
      const named = statSync(name, { bigint: true, throwIfNoEntry: false })
      return named?.dev === own.dev && named.ino === own.ino
    },
    close: () => {
      if (descriptor === -1) return
      descriptor = -1
      closeSync(opened)
      closed()
    },
  }
}

/** An `AsyncDisk` over node:fs/promises, which runs on libuv's thread pool. */
export function createNodeAsyncDisk(): AsyncDisk {
  return {
    open: async (path, mode) => {
      const handle = await open(path, flags[mode], fileMode)
      return {
        read: async (target, position) => (await handle.read(target, 0, target.length, position)).bytesRead,
        write: async (bytes, position) => (await handle.write(bytes, 0, bytes.length, position)).bytesWritten,
        sync: () => handle.datasync(),
        close: () => handle.close(),
      }
    },
    rename: (from, to) => rename(from, to),
    unlink: (path) => unlink(path),
    mkdir: (path) => mkdir(path, directoryMode),
    syncDirectory: async (path) => {
      const directory = await open(path, O_RDONLY)
      await directory.sync().finally(() => directory.close())
    },
    list: async (path) => (await readdir(path)).sort(),
    stat: (path) => stat(path).then(toEntry, undefinedIfMissing),
  }
}

function undefinedIfMissing(error: unknown): undefined {
  if (errnoOf(error) !== 'ENOENT') throw error
}

const toEntry = (stats: Stats): DiskEntry => ({
  kind: stats.isFile() ? 'file' : stats.isDirectory() ? 'directory' : 'other',
  sizeBytes: stats.size,
  mode: stats.mode & 0o777,
})
