/** How the members reach a store that is an etcd. Agents never get this. */
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { ensureDirectoryAsync, writeFileAtomic } from '@cluster/fs'
import * as v from 'valibot'

/** All keys of a cluster are below this one in etcd, so that one watch and one permission cover them. */
export const etcdNamespace = '/cluster'

export const etcdCredentialsSchema = v.object({
  /** In PEM. */
  ca: v.optional(v.string()),
  cert: v.optional(v.string()),
  key: v.optional(v.string()),
  /** `NAME:PASSWORD` */
  user: v.optional(v.string()),
})

/** etcd's CA, and a client certificate with its key, or a user, or both. Keep it secret. */
export type EtcdCredentials = v.InferOutput<typeof etcdCredentialsSchema>

const fileNames = { ca: 'ca.crt', cert: 'client.crt', key: 'client.key', user: 'user' } as const
const fields = ['ca', 'cert', 'key', 'user'] as const

/** The directory with a member's credentials for etcd, and with what it has seen there. */
export const etcdDirectoryIn = (trustDirectory: string): string => join(trustDirectory, 'etcd')

/** The file in which a member records what it has seen in etcd. */
export const watermarkFileIn = (trustDirectory: string): string => join(etcdDirectoryIn(trustDirectory), 'watermark')

/** The path of one part of the credentials. */
export const etcdFileIn = (trustDirectory: string, field: keyof EtcdCredentials): string =>
  join(etcdDirectoryIn(trustDirectory), fileNames[field])

/** A part that has no file is absent. @throws errors of the file system */
export async function readEtcdCredentials(trustDirectory: string): Promise<EtcdCredentials> {
  const credentials: EtcdCredentials = {}
  for (const field of fields) {
    credentials[field] = await readFile(etcdFileIn(trustDirectory, field), 'utf8').catch(
      (error: NodeJS.ErrnoException) => (error.code === 'ENOENT' ? undefined : Promise.reject(error)),
    )
  }
  return credentials
}

/** Replaces the credentials. @throws errors of the file system */
export async function writeEtcdCredentials(trustDirectory: string, credentials: EtcdCredentials): Promise<void> {
  await ensureDirectoryAsync(etcdDirectoryIn(trustDirectory))
  for (const field of fields) {
    const [path, text] = [etcdFileIn(trustDirectory, field), credentials[field]]
    await (text === undefined ? rm(path, { force: true }) : writeFileAtomic(path, text, { mode: 0o600, fsync: true }))
  }
}

/** The options of `connectEtcd3` that log in, without the certificates. */
export function etcdLoginOf({ user }: EtcdCredentials): { readonly username?: string; readonly password?: string } {
  const [, username, password = ''] = /^([^:]+):(.*)/.exec(user ?? '') ?? []
  return username === undefined ? {} : { username, password }
}
