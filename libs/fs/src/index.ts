/**
 * File system operations that Node lacks or gets wrong: creating directories and replacing a file atomically.
 * @packageDocumentation
 */
export { ensureDirectory } from './ensure-directory.ts'
export { type AtomicWriteOptions, isTemporaryName, writeFileAtomic, writeFileAtomicSync } from './write-file-atomic.ts'
