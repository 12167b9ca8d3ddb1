/** Without root, the files that travel with units cannot be where their texts name them, so the supervisor maps the path. */
import { join } from 'node:path'
import { fileSetsDirectory } from '@cluster/unit-file'

/** The directory in which a manager's units find their file sets. */
export const processFileSetsDirectory = (directory: string): string => join(directory, 'files')

const fileSetPath = new RegExp(`${fileSetsDirectory}(?=/[0-9a-f]{64}\\b)`, 'g')

/** Replaces the path of each file set in a unit file by one below `files`. */
export function withLocalFileSets(content: Buffer, files: string): Buffer {
  const local = Buffer.from(files.replaceAll('%', '%%')).toString('latin1')
  return Buffer.from(
    content.toString('latin1').replace(fileSetPath, () => local),
    'latin1',
  )
}
