/**
 * The subnet file, which tells docker and others this machine's subnet. It is replaced atomically
 * (docs/rules/flannel.md §4).
 */

import { constants } from 'node:fs'
import { readFile, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { SubnetFile } from '@cluster/flannel'
import { ensureDirectory, writeFileAtomic } from '@cluster/fs'
import type { EtcdApiVersionFile } from '@cluster/kv-client/internal'
import type { NetworkSubnetFile } from './config.ts'

/** Reads, writes and removes one network's subnet file (such as subnet.env) on disk. */
export const createDiskSubnetFile = ({ subnetFile }: NetworkSubnetFile): SubnetFile => ({
  read: () => readSubnetFile(subnetFile),
  write: (text) => writeSubnetFile(subnetFile, text),
  remove: () => rm(subnetFile, { force: true }),
})

/**
 * The file, next to the first subnet file, that records which etcd API (v2 or v3) is in use. With it, an etcd that no
 * longer serves that API is not mistaken for an empty store.
 */
export function createEtcdApiVersionFile([first]: readonly NetworkSubnetFile[]): EtcdApiVersionFile | undefined {
  if (first === undefined) return undefined
  const path = join(dirname(first.subnetFile), 'store-api')
  return { path, read: () => readSubnetFile(path), write: (text) => writeSubnetFile(path, text) }
}

/** A new directory gets mode 0755, and the file 0644. */
async function writeSubnetFile(path: string, text: string): Promise<void> {
  ensureDirectory(dirname(path), 0o755)
  await writeFileAtomic(path, text, { mode: 0o644 })
}

/** Returns the file's text, or `undefined` if it does not exist. */
export async function readSubnetFile(path: string): Promise<string | undefined> {
  try {
    // O_NONBLOCK: in a directory that others can write, the path could be a FIFO, and the read would block for ever.
    return await readFile(path, { encoding: 'utf8', flag: constants.O_RDONLY | constants.O_NONBLOCK })
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return undefined
    throw error
  }
}

/** The subnet of an earlier run as flannel logs it: `0.0.0.0/0` when there is none, or the file cannot be read. */
export async function readPreviousSubnet([first]: readonly NetworkSubnetFile[]): Promise<string> {
  const text = first === undefined ? undefined : await readSubnetFile(first.subnetFile).catch(() => undefined)
  return /^FLANNEL_SUBNET=(\S+)$/m.exec(text ?? '')?.[1] ?? '0.0.0.0/0'
}
