/** The file that tells docker and others of our subnet, replaced in one step (docs/rules/flannel.md §4). */

import { constants } from 'node:fs'
import { readFile, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { SubnetFile } from '@cluster/flannel'
import { ensureDirectory, writeFileAtomic } from '@cluster/fs'
import type { ApiMemory } from '@cluster/kv-client'
import type { NetworkFile } from './config.ts'

/** The file of a network on disk. */
export const fileOf = ({ subnetFile }: NetworkFile): SubnetFile => ({
  read: () => readSubnetFile(subnetFile),
  write: (text) => writeSubnetFile(subnetFile, text),
  remove: () => rm(subnetFile, { force: true }),
})

/** Which API of the store was used, beside the first subnet file: an etcd that has lost it must not look like an empty one. */
export function apiMemoryOf([first]: readonly NetworkFile[]): ApiMemory | undefined {
  if (first === undefined) return undefined
  const path = join(dirname(first.subnetFile), 'store-api')
  return { path, read: () => readSubnetFile(path), write: (text) => writeSubnetFile(path, text) }
}

/** The folder gets mode 0755 when it has to be made, the file 0644. */
async function writeSubnetFile(path: string, text: string): Promise<void> {
  ensureDirectory(dirname(path), 0o755)
  await writeFileAtomic(path, text, { mode: 0o644 })
}

/** What the file holds; `undefined` when it is not there. */
export async function readSubnetFile(path: string): Promise<string | undefined> {
  try {
    // In a folder where others may write it could be a pipe, and nobody would ever end the reading.
    return await readFile(path, { encoding: 'utf8', flag: constants.O_RDONLY | constants.O_NONBLOCK })
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return undefined
    throw error
  }
}

/** The subnet of an earlier run as flannel logs it: `0.0.0.0/0` when there is none, or the file cannot be read. */
export async function previousSubnet([first]: readonly NetworkFile[]): Promise<string> {
  const text = first === undefined ? undefined : await readSubnetFile(first.subnetFile).catch(() => undefined)
  return /^FLANNEL_SUBNET=(\S+)$/m.exec(text ?? '')?.[1] ?? '0.0.0.0/0'
}
