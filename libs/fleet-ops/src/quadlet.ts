/**
 * podman's Quadlet files as arguments of operations. A separate entry, because it loads the Quadlet translator.
 * @packageDocumentation
 */

export { readFileWriterWarnings } from './files/file-writer-log.ts'
export { isQuadletFile, lintQuadletFiles } from './files/quadlet-findings.ts'
export { expandQuadletArguments, type QuadletArguments, type QuadletCommandKind } from './files/quadlet-units.ts'
