/** Without root, the files and secrets of units cannot be where their texts name them, so the supervisor maps the paths. */

import { join } from 'node:path'
import { escapeSpecifiers, fileSetsDirectory, secretSetsDirectory } from '@cluster/unit-file/internal'
import { processSecretSetsDirectory } from './secret-sets.ts'

/** The directory in which a manager's units find their file sets. */
export const processFileSetsDirectory = (directory: string): string => join(directory, 'files')

const setPath = new RegExp(`(?:${fileSetsDirectory}|${secretSetsDirectory})(?=/[0-9a-f]{64}\\b)`, 'g')

/** Replaces the path of each file set and secret set in a unit file by that of the manager with this directory. */
export function withLocalSets(content: Buffer, directory: string): Buffer {
  const localPathOf = (path: string): string => {
    const local =
      path === fileSetsDirectory ? processFileSetsDirectory(directory) : processSecretSetsDirectory(directory)
    return Buffer.from(escapeSpecifiers(local)).toString('latin1')
  }
  return Buffer.from(content.toString('latin1').replace(setPath, localPathOf), 'latin1')
}

/** The same for the file sets in the words of a command. */
export const withLocalPaths = (argv: readonly string[], directory: string): readonly string[] =>
  argv.map((word) => word.replace(`${fileSetsDirectory}/`, () => `${processFileSetsDirectory(directory)}/`))
