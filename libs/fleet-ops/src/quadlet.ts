/**
 * Directories and podman's Quadlet files as arguments of operations. A separate entry, because it loads the Quadlet translator.
 * @packageDocumentation
 */

export { findComposeFile } from './files/build-application.ts'
export { isComposePath } from './files/compose-file.ts'
export { listFilesToLint, readDirectoriesForLint, toFinding } from './files/directory-lint.ts'
export { readFileWriterWarnings } from './files/file-writer-log.ts'
export { expandQuadletArguments, type QuadletArguments, type QuadletCommandKind } from './files/quadlet-units.ts'
export { type LocalApplication, type ReadApplicationOptions, readApplication } from './files/read-application.ts'
