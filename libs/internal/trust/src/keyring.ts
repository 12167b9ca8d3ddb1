/**
 * The CA's secrets in memory, and their encrypted form. Each member has a copy that only its own machine key opens (JWE
 * with ECDH-ES, RFC 7516), so neither the store nor a file holds them in clear.
 */
import { createPublicKey, type KeyObject, randomBytes } from 'node:crypto'
import { type Authority, type Certificate, createAuthority, readCertificate, readKey, renderKey } from '@cluster/pki'
import { authorityFromCertificate, computeKeyIdentifier } from '@cluster/pki/internal'
import * as v from 'valibot'
import { type CaRecord, parseRecord } from './records.ts'
import { signTrustBundle } from './trust-bundle.ts'

/** The decrypted secrets of a cluster: its CAs with their private keys, and the keys of its backups. */
export type Keyring = {
  /** One CA; during a rotation, the old one and then the new one. */
  readonly authorities: readonly [Authority, ...Authority[]]
  /** The CA that issues certificates now. */
  readonly signer: Authority
  /** The signed list of CAs. Undefined before the first rotation. */
  readonly trustBundle: string | undefined
  /** The age identities that decrypt the cluster's backups, one on each line. New backups use the first. */
  readonly backupKey: string
}

export const secretsSchema = v.object({ keys: v.array(v.string()), backupKey: v.string() })

/** The private part of a keyring: the keys of the CAs in PEM, in the order of their certificates. */
export type Secrets = v.InferOutput<typeof secretsSchema>

/**
 * The start of the validity of every CA and certificate of a cluster. If it were the time of issue, one start with a
 * clock that is ahead would produce certificates that all other machines refuse for weeks.
 */
export const validFrom = new Date('2020-01-01T00:00:00Z')

const caLifetimeMs = 3650 * 24 * 3_600_000

function createCa(now: Date): Promise<Authority> {
  const subject = `cluster ${randomBytes(4).toString('hex')}`
  return createAuthority({ subject, pathLength: 0, now, notBefore: validFrom, lifetimeMs: caLifetimeMs })
}

/** When a cluster's CA was made, in ms since the Unix epoch. Its `notBefore` does not tell: that is `validFrom`. */
export const caCreatedAtMs = ({ notAfter }: Certificate): number => +notAfter - caLifetimeMs

export const createBackupKey = async (): Promise<string> => (await import('./age.ts')).generateX25519Identity()

/** Creates the CA and the backup key of a new cluster. */
export async function createKeyring(now = new Date()): Promise<Keyring> {
  const signer = await createCa(now)
  return { authorities: [signer], signer, trustBundle: undefined, backupKey: await createBackupKey() }
}

/** The keyring after the next step of a rotation: a new CA is added, then it signs, then the old one is dropped. */
export async function advanceKeyring(keyring: Keyring, now: Date): Promise<Keyring> {
  const [old, next] = keyring.authorities
  if (next !== undefined && keyring.signer !== next) return { ...keyring, signer: next }
  const authorities: Keyring['authorities'] = next === undefined ? [old, await createCa(now)] : [next]
  const certificates = authorities.map(({ certificate }) => certificate)
  return { ...keyring, authorities, trustBundle: signTrustBundle(certificates, authorities[0].key) }
}

export const secretsOf = ({ authorities, backupKey }: Keyring): Secrets => ({
  keys: authorities.map(({ key }) => renderKey(key)),
  backupKey,
})

/** The record of a keyring, with a copy of its secrets for each of these keys. */
export async function sealKeyring(keyring: Keyring, recipients: readonly KeyObject[]): Promise<CaRecord> {
  const { authorities, signer, trustBundle } = keyring
  const secrets = Buffer.from(JSON.stringify(secretsOf(keyring)))
  const { CompactEncrypt } = await import('jose')
  const sealed: CaRecord['sealed'] = {}
  for (const key of recipients) {
    const header = { alg: 'ECDH-ES', enc: 'A256GCM' }
    sealed[computeKeyIdentifier(key)] = await new CompactEncrypt(secrets)
      .setProtectedHeader(header)
      .encrypt(key.type === 'private' ? createPublicKey(key) : key)
  }
  const [first, ...others] = authorities
  const certificates: CaRecord['certificates'] = [first.certificate.pem, ...others.map((one) => one.certificate.pem)]
  return { certificates, signer: signer === first ? 0 : 1, trustBundle, sealed }
}

/** Decrypts a record with a member's private key. Undefined if the record has no usable copy for that key. */
export async function openKeyring(record: CaRecord, machineKey: KeyObject): Promise<Keyring | undefined> {
  const sealed = record.sealed[computeKeyIdentifier(machineKey)]
  if (sealed === undefined) return undefined
  const { compactDecrypt } = await import('jose')
  const opened = await compactDecrypt(sealed, machineKey, { keyManagementAlgorithms: ['ECDH-ES'] }).catch(() => {})
  const secrets = opened && parseRecord(secretsSchema, Buffer.from(opened.plaintext).toString())
  return secrets ? await assembleKeyring(record, secrets) : undefined
}

/** @throws `pki/malformed`, `pki/not-allowed` if the keys are not those of the certificates */
export async function assembleKeyring(record: Omit<CaRecord, 'sealed'>, secrets: Secrets): Promise<Keyring> {
  const pair = async (pem: string, index: number): Promise<Authority> =>
    authorityFromCertificate(readCertificate(pem), await readKey(secrets.keys[index] ?? ''))
  const [firstPem, nextPem] = record.certificates
  const [first, next] = [await pair(firstPem, 0), nextPem === undefined ? undefined : await pair(nextPem, 1)]
  const signer = record.signer === 1 && next !== undefined ? next : first
  const { trustBundle } = record
  return { authorities: next ? [first, next] : [first], signer, trustBundle, backupKey: secrets.backupKey }
}
