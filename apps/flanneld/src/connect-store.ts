/** Creates the store client from the configuration: TLS files, password and endpoints. */
import { readFile } from 'node:fs/promises'
import { defaultCrlFileForCa, readReloadableTlsFiles } from '@cluster/http'
import { connectEtcd, type EtcdStore } from '@cluster/kv-client'
import type { EtcdApiVersionFile } from '@cluster/kv-client/internal'
import type { Logger } from '@cluster/prelude'
import type { StoreConfig } from './config.ts'
import { FlanneldError } from './errors.ts'

/**
 * Creates the client without sending a request. `memory` records which etcd API was used. Errors: `http/tls-file`,
 * `kv-client/invalid-endpoint`.
 *
 * @throws FlanneldError `flanneld/password-file`
 */
export async function connectStore(config: StoreConfig, log: Logger, memory?: EtcdApiVersionFile): Promise<EtcdStore> {
  const files = { ...config.tls, crlFile: config.tls.crlFile ?? defaultCrlFileForCa(config.tls.caFile) }
  const [tls, password] = await Promise.all([readReloadableTlsFiles(files), passwordOf(config)])
  const { endpoints, usesLocalStore, username } = config
  return connectEtcd({ endpoints, usesLocalStore, memory, username, password, tls, log })
}

async function passwordOf({ password, passwordFile }: StoreConfig): Promise<string> {
  if (passwordFile === undefined) return password.reveal()
  const hint = 'the file must have the password in its first line and be readable by this user'
  try {
    const [line = ''] = (await readFile(passwordFile, 'utf8')).split('\n')
    if (line !== '') return line
  } catch (cause) {
    throw new FlanneldError('flanneld/password-file', `${passwordFile} cannot be read`, { hint, cause })
  }
  throw new FlanneldError('flanneld/password-file', `the first line of ${passwordFile} is empty`, { hint })
}
