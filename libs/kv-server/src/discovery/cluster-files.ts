/** Small JSON files in the data directory, in which a proxy, or a member that has no log yet, remembers its cluster. */

import { existsSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { writeFileAtomicSync } from '@cluster/fs'
import * as v from 'valibot'
import { KvServerError } from '../errors.ts'

const urlsSchema = v.pipe(v.array(v.string()), v.readonly())
const schemas = {
  /** The peer URLs that a proxy has saved, with the same file name and format as in etcd. */
  'proxy/cluster': v.object({ PeerURLs: v.nullish(urlsSchema) }),
  /** Discovery state. The name starts with a dot, because the WAL is created only in a directory that looks empty. */
  '.discovery': v.object({
    registeredAs: v.optional(v.string()),
    founders: v.optional(v.pipe(v.array(urlsSchema), v.readonly())),
  }),
}
type Notes = { readonly [Name in keyof typeof schemas]: v.InferOutput<(typeof schemas)[Name]> }

/** Whether a member has run on this data directory. */
export const hasRaftLog = (directory: string): boolean => existsSync(join(directory, 'log'))

export const hasProxyDirectory = (directory: string): boolean => existsSync(join(directory, 'proxy'))

/** Returns undefined if the file does not exist. @throws KvServerError `kv-server/data-directory` */
export function readClusterFile<Name extends keyof Notes>(directory: string, name: Name): Notes[Name] | undefined {
  const path = join(directory, name)
  try {
    return existsSync(path) ? v.parse(schemas[name], JSON.parse(readFileSync(path, 'utf8'))) : undefined
  } catch (cause) {
    const hint = 'check its permissions; if it is damaged, delete it'
    throw new KvServerError('kv-server/data-directory', `cannot read ${path}`, { hint, cause })
  }
}

/** Replaces the file atomically, even across a power failure. @throws KvServerError `kv-server/data-directory` */
export function writeClusterFile<Name extends keyof Notes>(directory: string, name: Name, note: Notes[Name]): void {
  const path = join(directory, name)
  try {
    for (const folder of [directory, dirname(path)]) if (!existsSync(folder)) mkdirSync(folder, 0o700)
    writeFileAtomicSync(path, JSON.stringify(note), { mode: 0o600, fsync: true })
  } catch (cause) {
    const hint = 'check the permissions of the data directory, and whether its disk is full'
    throw new KvServerError('kv-server/data-directory', `cannot write ${path}`, { hint, cause })
  }
}
