/** Reads passphrases from a file, the environment or a prompt, never the command line, which other users can read. */

import { readFile } from 'node:fs/promises'
import type { Io } from '@cluster/cli'
import { PkiError } from '@cluster/pki'
import { isClusterError } from '@cluster/prelude'

export type PassphraseReader = ReturnType<typeof createPassphraseReader>

export function createPassphraseReader(file: string, env: Io['env'], ask?: (question: string) => Promise<string>) {
  const given = async (): Promise<string | undefined> =>
    file === '' ? env['CACTL_PASSPHRASE'] : (await readFile(file, 'utf8')).split(/\r?\n/, 1)[0]
  return {
    /** The passphrase for a new key. If it is empty, the key is not encrypted. */
    choose: async (): Promise<string> => {
      const passphrase = await given()
      if (passphrase !== undefined || ask === undefined) return passphrase ?? ''
      const typed = await ask('Enter passphrase (empty for no passphrase): ')
      if ((await ask('Enter same passphrase again: ')) !== typed)
        throw new PkiError('pki/wrong-passphrase', 'Passphrases do not match.', { hint: 'nothing was made; try again' })
      return typed
    },
    /** Decrypts a key with `open`. An empty passphrase is tried first, so an unencrypted key causes no prompt. */
    open: async <Opened>(what: string, open: (passphrase: string) => Promise<Opened>): Promise<Opened> => {
      try {
        return await open('')
      } catch (error) {
        if (!isClusterError(error, 'pki/wrong-passphrase')) throw error
      }
      const passphrase = (await given()) ?? (await ask?.(`Enter passphrase for ${what}: `))
      if (passphrase !== undefined) return await open(passphrase)
      throw new PkiError('pki/wrong-passphrase', `${what} is encrypted, and there is no terminal to ask at`, {
        hint: 'set CACTL_PASSPHRASE, or give --passphrase-file FILE',
      })
    },
  }
}
