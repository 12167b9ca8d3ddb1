/**
 * The local disk, for Node: unit files, directories of applications, and container images. The other entries of this
 * package import no `node:` module.
 * @packageDocumentation
 */

export { createLintContext, type FoundLintFiles, findLintFiles, writeLintFile } from './node/lint-files.ts'
export { createFileReader, unitFileBytesMax } from './node/local-files.ts'
export { type SavedImage, type SaveImageRequest, saveImage } from './node/save-image.ts'
export { openDirectory } from './node/source-tree.ts'
export { writeTree } from './node/write-tree.ts'
