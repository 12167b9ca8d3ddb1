/** Finds out on which machine a repository is, because a backup on the disk of its data is lost with that disk. */
import { realpathSync } from 'node:fs'
import { resolve } from 'node:path'
import { tryOrUndefined } from '@cluster/prelude'
import type { BackupResult } from '@cluster/rollout'
import type { DataContext } from './ports.ts'
import { mountOf, whyNotLocal } from './storage.ts'

/** The directory or the host in a value of `RESTIC_REPOSITORY`. It has neither for a provider's service, and for a remote of rclone. */
export function parseRepositoryAddress(address: string): { readonly path?: string; readonly host?: string } {
  const [, scheme = 'local', rest = address] = /^([a-z\d]+):(.*)$/s.exec(address) ?? []
  if (scheme === 'local') return { path: rest }
  if (scheme === 'rclone' && /^(?::local:|\/|[^:]*$)/.test(rest)) return { path: rest.replace(/^:local:/, '') }
  if (!['rest', 's3', 'sftp'].includes(scheme)) return {}
  if (rest.startsWith('http+unix:')) return { host: 'localhost' }
  const [, bracketed, plain] = /^(?:(?:https?:)?\/\/)?(?:[^/]*@)?(?:\[([^\]]+)\]|([^:/]+))/.exec(rest) ?? []
  const host = bracketed ?? plain
  return host === undefined ? {} : { host }
}

export async function locateRepository(context: DataContext): Promise<NonNullable<BackupResult['repository']>> {
  const { host: machine, repository } = context
  const { path, host } = parseRepositoryAddress(repository.address(context))
  if (path !== undefined) {
    const directory = machine.root + resolve('/', path)
    const type = mountOf(tryOrUndefined(() => realpathSync(directory)) ?? directory, machine.mounts())?.type ?? ''
    return { isLocal: !whyNotLocal(type)?.includes('network'), addresses: [] }
  }
  const addresses = host === undefined ? [] : (await machine.resolve(host)).slice(0, 16)
  const isOwn = (each: string): boolean =>
    /^(?:127\.|0\.0\.0\.0$|::1?$)/.test(each) || machine.addresses().includes(each)
  return { isLocal: addresses.some(isOwn), addresses }
}
