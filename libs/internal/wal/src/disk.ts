/**
 * The file system interface of the log. Each call is synchronous and one system call, so a test can fail, delay or
 * crash at any of them. Errors have the errno name in `code`, like those of node:fs.
 */

/** An open file. Positions and lengths are bytes. */
export interface DiskFile {
  readonly path: string
  /** Fills `target` from `position` on, as far as the file goes. Returns how many bytes were read. */
  read(target: Uint8Array, position: number): number
  /** Writes at `position`, which may extend the file. Returns the number of bytes written, which may be short. */
  write(bytes: Uint8Array, position: number): number
  /** Makes all writes durable, including the file size but not timestamps (fdatasync). */
  sync(): void
  /** Whether `path` leads to this very file: the same device and inode. */
  isAt(path: string): boolean
  /** Idempotent, because the descriptor number may have been reused after the first call. */
  close(): void
}

/** The result of `Disk.stat`. */
export type DiskEntry = {
  readonly kind: 'file' | 'directory' | 'other'
  readonly sizeBytes: number
  /** Permission bits (0o600). */
  readonly mode: number
}

/** `create` makes a new file (0600) and fails with `EEXIST` if it exists. `write` opens for reading and writing. */
export type OpenMode = 'read' | 'write' | 'create'

/**
 * The synchronous file system calls that the log uses. Errors carry Node's `code`, such as `ENOSPC`. `createNodeDisk`
 * is the real one, and `@cluster/testing/memory-disk` has one that simulates power cuts.
 */
export interface Disk {
  /** Opens or creates a file, as `mode` says. The caller closes it. */
  open(path: string, mode: OpenMode): DiskFile
  /** Replaces an existing file at `to`. */
  rename(from: string, to: string): void
  /** Deletes a file. */
  unlink(path: string): void
  /** Creates one directory (0700); its parent must exist. Fails with `EEXIST` if the path exists. */
  mkdir(path: string): void
  /** Names that were created, renamed or removed in this directory are durable when this returns. */
  syncDirectory(path: string): void
  /** The names in the directory, sorted. */
  list(path: string): readonly string[]
  /** Returns undefined if the path does not exist. */
  stat(path: string): DiskEntry | undefined
  /** The bytes available to unprivileged users on the file system of `path`. */
  freeBytes(path: string): number
  /**
   * Locks the directory until it is released or the process ends, even by a crash.
   *
   * @throws WalError `wal/in-use`, naming the process that holds the lock
   */
  lock(directory: string): DiskLock
}

/** The exclusive lock on a data directory. */
export interface DiskLock {
  /** Lets another process lock the directory. */
  release(): void
}

/** Calls `use` with the open file, and closes the file afterwards. */
export function withFile<T>(disk: Disk, path: string, mode: OpenMode, use: (file: DiskFile) => T): T {
  const file = disk.open(path, mode)
  try {
    return use(file)
  } finally {
    file.close()
  }
}

/** Fills `target` from `position` on, despite short reads. Returns the count, which is less at the end of the file. */
export function readFully(file: DiskFile, target: Uint8Array, position: number): number {
  let got = 0
  while (got < target.length) {
    const count = file.read(target.subarray(got), position + got)
    if (count === 0) break
    got += count
  }
  return got
}

type Promisified<Calls> = {
  [Name in keyof Calls]: Calls[Name] extends (...args: infer Args) => infer T ? (...args: Args) => Promise<T> : never
}

/** The asynchronous counterpart of `DiskFile`. */
export type AsyncDiskFile = Promisified<Omit<DiskFile, 'path' | 'isAt'>>

/** The asynchronous counterpart of `Disk`, with only the calls that snapshots need. */
export interface AsyncDisk extends Promisified<Omit<Disk, 'open' | 'freeBytes' | 'lock'>> {
  /** Opens or creates a file, as `mode` says. The caller closes it. */
  open(path: string, mode: OpenMode): Promise<AsyncDiskFile>
}

/** Wraps a synchronous disk in promises, so that tests can pass it to `openSnapshots`. */
export function toAsyncDisk(disk: Disk): AsyncDisk {
  return {
    open: async (path, mode) => {
      const file = disk.open(path, mode)
      return {
        read: async (target, position) => file.read(target, position),
        write: async (bytes, position) => file.write(bytes, position),
        sync: async () => file.sync(),
        close: async () => file.close(),
      }
    },
    rename: async (from, to) => disk.rename(from, to),
    unlink: async (path) => disk.unlink(path),
    mkdir: async (path) => disk.mkdir(path),
    syncDirectory: async (path) => disk.syncDirectory(path),
    list: async (path) => disk.list(path),
    stat: async (path) => disk.stat(path),
  }
}
