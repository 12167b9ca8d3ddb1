/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */

export {
  argumentChecker,
  invalidArgument,
  parseDeleteOptions,
  parsePutOptions,
  portRules,
  validateAbortSignal,
  validateWatchArguments,
} from './arguments.ts'
export {
  abortedError,
  ancestorIsValueError,
  asStoreFull,
  closedError,
  isStoreFullError,
  keyIsDirectoryError,
} from './errors.ts'
export {
  ancestorKeys,
  checkKey,
  checkPrefix,
  compareEntries,
  isKeyUnderPrefix,
  toWellFormed,
} from './key.ts'
export { omittedValue } from './kv.ts'
export { type Lease, type LeaseOptions, tryAcquireLease } from './lease.ts'
export { isTransient } from './lock-key.ts'
export { createMirror } from './mirror.ts'
export { createPollingAbortController, forwardAbort } from './polling-signal.ts'
export { toRevision } from './revision.ts'
export { createStoreOutageLog, type StoreOutageLog } from './store-log.ts'
