/**
 * Directories and podman's Quadlet files as arguments of operations. A separate entry, because it loads the Quadlet translator.
 * @packageDocumentation
 */

export { listFilesToLint, readDirectoriesForLint } from './files/directory-lint.ts'
export { readFileWriterWarnings } from './files/file-writer-log.ts'
export { expandQuadletArguments, type QuadletArguments, type QuadletCommandKind } from './files/quadlet-units.ts'
export { readApplication } from './files/read-application.ts'
