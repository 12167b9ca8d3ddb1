/**
 * File system operations that Node lacks or gets wrong: creating directories, replacing a file atomically, and locking a directory.
 * @packageDocumentation
 */
export { ensureDirectory, ensureDirectoryAsync } from './ensure-directory.ts'
export { flushDirectory } from './file-access.ts'
export { createFileSetDirectory, type FileSetEntry } from './file-set-directory.ts'
export { createLargeFileDirectory } from './large-file-directory.ts'
export {
  type DirectoryLock,
  type LockConflict,
  type LockHolder,
  lockDirectory,
  lockSubdirectory,
  readLockHolder,
  withDirectoryLock,
} from './lock-directory.ts'
export { createSecretSetDirectory } from './secret-set-directory.ts'
export { ensureVolatileDirectory } from './volatile-directory.ts'
export {
  type AtomicWriteOptions,
  type FileOwner,
  isAtomicWriteTempName,
  writeFileAtomic,
  writeFileAtomicSync,
} from './write-file-atomic.ts'
