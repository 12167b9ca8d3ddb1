/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */
export { zoneFilePath } from './zone.ts'
