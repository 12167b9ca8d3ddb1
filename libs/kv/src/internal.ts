/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */

export { parseDeleteOptions, parsePutOptions, validateAbortSignal, validateWatchArguments } from './arguments.ts'
export { abortedError, ancestorIsValueError, asStoreFull, isStoreFullError, keyIsDirectoryError } from './errors.ts'
export {
  ancestorKeys,
  checkKey,
  checkPrefix,
  compareEntries,
  isKeyUnderPrefix,
  toWellFormed,
} from './key.ts'
export { isTransient } from './lock-key.ts'
export { createMirror } from './mirror.ts'
export { createPollingAbortController, forwardAbort } from './polling-signal.ts'
export { createStoreOutageLog, type StoreOutageLog } from './store-log.ts'
