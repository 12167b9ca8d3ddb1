/**
 * `--reset-root-password-file` acts once for each version of that file. If it is left in the settings, a later start does
 * not undo a later change of the password.
 */
import { readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { DaemonError } from '@cluster/daemon'
import { writeFileAtomic } from '@cluster/fs'
import { isIntactUtf8, type Logger } from '@cluster/prelude'

export type RootPasswordReset = { readonly password: string; readonly markUsed: () => Promise<void> }

/** Undefined if the file has been used. @throws DaemonError `daemon/bad-config` */
export async function readRootPasswordReset(
  file: string,
  dataDirectory: string,
  log: Logger,
): Promise<RootPasswordReset | undefined> {
  const hint = 'write the new password of root into it, or remove --reset-root-password-file'
  const [text, { mtimeNs }] = await Promise.all([readFile(file, 'utf8'), stat(file, { bigint: true })]).catch(
    (cause: unknown) => {
      throw new DaemonError('daemon/bad-config', `${file} cannot be read`, { hint, cause })
    },
  )
  const [password = ''] = text.split(/\r?\n/)
  if (password === '') throw new DaemonError('daemon/bad-config', `${file} has no password in its first line`, { hint })
  if (!isIntactUtf8(password)) throw new DaemonError('daemon/bad-config', `${file} is not valid UTF-8`, { hint })
  const [marker, version] = [join(dataDirectory, '.root-password-reset'), `${mtimeNs}\n`]
  if ((await readFile(marker, 'utf8').catch(() => '')) !== version)
    return { password, markUsed: () => writeFileAtomic(marker, version, { mode: 0o600, fsync: true }) }
  log.warn(`the password of root is not reset: an earlier start has used ${file}`, { hint })
  return undefined
}
