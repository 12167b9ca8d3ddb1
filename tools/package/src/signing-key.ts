/** The OpenPGP key that signs the apt repository. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { ensureDirectory } from '@cluster/fs'
import { decryptKey, generateKey, type PrivateKey, readPrivateKey } from 'openpgp'
import { PackageError } from './errors.ts'

/** Generates a key at `path`, readable only by this user, unless the file exists. Returns whether it did. */
export async function ensureSigningKey(path: string): Promise<boolean> {
  if (existsSync(path)) return false
  // The form of Ed25519 that the gpgv of Debian 12 understands.
  const { privateKey } = await generateKey({
    type: 'ecc',
    curve: 'ed25519Legacy',
    userIDs: [{ name: 'cluster apt repository' }],
    subkeys: [],
  })
  ensureDirectory(dirname(path), 0o700)
  writeFileSync(path, privateKey, { mode: 0o600, flag: 'wx' })
  return true
}

/**
 * Reads a private key as `gpg --export-secret-keys --armor` writes it.
 *
 * @throws PackageError `package/bad-key`
 */
export async function readSigningKey(path: string, passphrase: string | undefined): Promise<PrivateKey> {
  const fail = (problem: string, hint: string) => (cause: unknown) => {
    throw new PackageError('package/bad-key', `${path} ${problem}`, { hint, cause })
  }
  const read = async () => readPrivateKey({ armoredKey: readFileSync(path, 'utf8') })
  const key = await read().catch(
    fail('cannot be read as a private OpenPGP key', 'name a file written by: gpg --export-secret-keys --armor ID'),
  )
  const usable = key.isDecrypted()
    ? key
    : await decryptKey({ privateKey: key, passphrase: passphrase ?? '' }).catch(
        fail('cannot be decrypted', 'put its passphrase into the variable CLUSTER_APT_PASSPHRASE'),
      )
  await usable.getSigningKey().catch(fail('has no valid key for signing', 'extend its expiry date, or use another key'))
  return usable
}
