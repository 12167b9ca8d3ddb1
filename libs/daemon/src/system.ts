/**
 * Time, chance, folders and address of this computer, without the rest of a daemon: for command lines, libraries and tests that need
 * no more.
 * @packageDocumentation
 */

// With a daemon's other needs, so that one import is enough.
export { systemClock, systemRandom } from '@cluster/prelude/system'
export { isRestarting } from './is-restarting.ts'
export { makeFolder } from './make-folder.ts'
export { findPublicIp } from './public-ip.ts'
export { replaceFile } from './replace-file.ts'
