/** Without root, secrets cannot be in /run. They must not be in the manager's directory either, which is on a disk. */
import { createHash } from 'node:crypto'
import { resolve } from 'node:path'

const inSharedMemory = (kind: string, directory: string): string =>
  `/dev/shm/fleet-${kind}-${createHash('sha256').update(resolve(directory)).digest('hex').slice(0, 16)}`

/** The directory in which the units of the manager with this directory find their secret sets. */
export const processSecretSetsDirectory = (directory: string): string => inSharedMemory('secrets', directory)

/** The directory that has the `$CREDENTIALS_DIRECTORY` of each unit. */
export const processCredentialsDirectory = (directory: string): string => inSharedMemory('credentials', directory)
