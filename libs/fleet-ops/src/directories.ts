/**
 * Directories and podman's Quadlet files as arguments of operations. A separate entry, because it loads the Quadlet translator.
 * @packageDocumentation
 */

export type { BuiltApplication } from './files/application-source.ts'
export { findComposeFile } from './files/build-application.ts'
export { isComposePath } from './files/compose-file.ts'
export { type LintSources, toLintFinding } from './files/directory-lint.ts'
export { readFileWriterWarnings } from './files/file-writer-log.ts'
export { fixSources, lintSources } from './files/lint-sources.ts'
export { expandQuadletArguments, type QuadletArguments, type QuadletCommandKind } from './files/quadlet-units.ts'
export { type LocalApplication, type ReadApplicationOptions, readApplication } from './files/read-application.ts'
