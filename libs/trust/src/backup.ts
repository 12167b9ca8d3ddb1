/**
 * A backup of a cluster: the store and the CA in one file. It is gzip inside age (https://age-encryption.org/v1), as
 * ASCII-armored text, so the `age` program opens it too. See docs/formats/authority.md.
 */
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { setImmediate } from 'node:timers/promises'
import { promisify } from 'node:util'
import { constants, createGzip, gunzip } from 'node:zlib'
import { type RevocationList, readRevocationLists } from '@cluster/pki'
import { joinPem } from '@cluster/pki/internal'
import * as v from 'valibot'
import { armor, dearmor, isArmored } from './age-cipher.ts'
import { appendMac, hasValidMac } from './backup-mac.ts'
import { caHistorySchema } from './ca-history.ts'
import { TrustError } from './errors.ts'
import { assembleKeyring, type Keyring, sealKeyring, secretsOf, secretsSchema } from './keyring.ts'
import { caRecordSchema, parseRecord } from './records.ts'

/** The whole content of a store, as `dump` of `@cluster/kv-server` gives it. A part's buffer may be reused for the next. */
export type StoreContent = {
  readonly index: number
  readonly term: number
  /** The version of the encoding of `parts`. */
  readonly version: number
  readonly parts: Iterable<Uint8Array>
}

/** The decrypted content of a backup, from `decodeBackup`. It holds the CA's private keys, so keep it secret. */
export type ClusterBackup = {
  /** False for format 1, which is authenticated by the copy of the backup key in its header. */
  readonly hasMac: boolean
  readonly createdAtMs: number
  /** The version of the program that made it. */
  readonly programVersion: string
  /** The members of the cluster. The first one made the backup. */
  readonly members: readonly {
    readonly machine: string
    readonly hostName?: string | undefined
    readonly address?: string | undefined
  }[]
  readonly keyring: Keyring
  /** The fingerprints of the CAs that the cluster had had until then. Absent in the backups of earlier versions. */
  readonly caHistory?: readonly string[] | undefined
  readonly revocationLists: readonly RevocationList[]
  readonly store: StoreContent
}

const formatVersion = 2

const versionSchema = v.object({ clusterBackup: v.number(), programVersion: v.string() })

const headerSchema = v.object({
  ...versionSchema.entries,
  createdAtMs: v.number(),
  members: v.array(
    v.object({ machine: v.string(), hostName: v.optional(v.string()), address: v.optional(v.string()) }),
  ),
  ca: caRecordSchema,
  caHistory: caHistorySchema,
  secrets: secretsSchema,
  revocationLists: v.string(),
  store: v.object({ index: v.number(), term: v.number(), version: v.number() }),
})

/** Authenticates and encrypts a backup with the key in its keyring. It yields to the event loop between the parts of the store. */
export async function encodeBackup(backup: Omit<ClusterBackup, 'hasMac'>): Promise<string> {
  const { keyring, revocationLists, members, caHistory = [], store, ...facts } = backup
  const { parts, ...position } = store
  async function* frames(): AsyncGenerator<Uint8Array> {
    const header: v.InferOutput<typeof headerSchema> = {
      clusterBackup: formatVersion,
      ...facts,
      members: [...members],
      ca: await sealKeyring(keyring, []),
      secrets: secretsOf(keyring),
      caHistory: [...caHistory],
      revocationLists: joinPem(revocationLists),
      store: position,
    }
    yield Buffer.from(`${JSON.stringify(header)}\n`)
    for (const part of parts) {
      const length = Buffer.alloc(4)
      length.writeUInt32BE(part.length)
      yield Buffer.concat([length, part])
      await setImmediate()
    }
  }
  const { Encrypter, identityToRecipient } = await import('./age.ts')
  const encrypter = new Encrypter()
  const identity = keyring.backupKey.replace(/\n.*/s, '')
  encrypter.addRecipient(await identityToRecipient(identity))
  const compressed = Readable.from(frames()).compose(createGzip({ chunkSize: 64 * 1024 }))
  // The cast is safe: Node's and the DOM's `ReadableStream` are one class with two declarations.
  const plain = Readable.toWeb(Readable.from(appendMac(compressed, identity))) as ReadableStream<Uint8Array>
  return armor(await buffer(await encrypter.encrypt(plain)))
}

const badBackup = (message: string, hint: string): TrustError => new TrustError('trust/bad-backup', message, { hint })

/**
 * Decrypts a backup and checks all of it. Nothing is parsed before its author is known to have one of the keys.
 *
 * @param keyText a file of `fleetctl backup key`, which may hold several keys and comments
 * @param storeVersionMax the newest encoding of the store that the caller can read
 * @param options `allowsOldKey` accepts an author who lacks some of the keys, as the thief of a replaced key does
 * @throws `trust/bad-backup`, `trust/forged-backup`, `trust/old-backup-key`
 */
export async function decodeBackup(
  file: string,
  keyText: string,
  storeVersionMax: number,
  options: { readonly allowsOldKey?: boolean } = {},
): Promise<ClusterBackup> {
  const keys = keyText.match(/AGE-SECRET-KEY-1[0-9A-Z]+/g) ?? ['']
  const compressed = await decrypt(file, keys)
  const hasMac = keys.some((key) => hasValidMac(compressed, key))
  if (!hasMac && !(await hasKeyInHeader(compressed, keys))) throw forgedBackup()
  const plain = await promisify(gunzip)(compressed).catch(() => Buffer.alloc(0))
  const headerEnd = plain.indexOf('\n')
  const headerText = plain.subarray(0, Math.max(0, headerEnd)).toString()
  const [version, header] = [parseRecord(versionSchema, headerText), parseRecord(headerSchema, headerText)]
  if (
    version !== undefined &&
    (version.clusterBackup > formatVersion || (header?.store.version ?? 0) > storeVersionMax)
  ) {
    const { programVersion } = version
    throw badBackup(
      `the backup was made by version ${programVersion}, in a newer format`,
      `install version ${programVersion} or later`,
    )
  }
  if (header === undefined) throw notBackup()
  if (!hasMac && header.clusterBackup !== 1) throw forgedBackup()
  if (!options.allowsOldKey && !keys.every((key) => header.secrets.backupKey.includes(key))) {
    const hint =
      'anyone who has the old key could have made this file. Take a newer backup or, if no such person could write to the place of this one, add --allow-old-key'
    throw new TrustError('trust/old-backup-key', 'the backup was made with a key that has been replaced', { hint })
  }
  const parts: Uint8Array[] = []
  for (let at = headerEnd + 1; at + 4 <= plain.length; at += 4 + plain.readUInt32BE(at))
    parts.push(plain.subarray(at + 4, at + 4 + plain.readUInt32BE(at)))
  const { createdAtMs, programVersion, members, ca, caHistory, secrets, store } = header
  const [keyring, revocationLists] = [await assembleKeyring(ca, secrets), readRevocationLists(header.revocationLists)]
  return {
    hasMac,
    createdAtMs,
    programVersion,
    members,
    keyring,
    caHistory,
    revocationLists,
    store: { ...store, parts },
  }
}

/**
 * Authenticates format 1, which has no MAC. Its header has the private backup key, which a forger lacks, and age lets
 * nobody change a part of a file without that key. Only the start is inflated, because the file may be a gzip bomb.
 */
async function hasKeyInHeader(compressed: Uint8Array, keys: readonly string[]): Promise<boolean> {
  const options = { finishFlush: constants.Z_SYNC_FLUSH }
  const start = await promisify(gunzip)(compressed.subarray(0, 16 * 1024), options).catch(() => '')
  const [header = ''] = start.toString().split('\n', 1)
  return keys.some((key) => header.includes(`"backupKey":"${key}`))
}

const forgedBackup = (): TrustError =>
  new TrustError('trust/forged-backup', 'the backup is not authentic: it was not made by a holder of this key', {
    hint: 'take another backup, and find out who could write to the place of this one',
  })

const notBackup = (): TrustError =>
  badBackup(
    'the file is not a backup of a cluster',
    'name a file of "fleetctl backup", or one from /var/lib/fleet/backups',
  )

async function decrypt(file: string, keys: readonly string[]): Promise<Uint8Array> {
  if (!isArmored(file)) throw notBackup()
  const keyHint = 'give the key that "fleetctl backup key" printed in the cluster that made the backup'
  const { Decrypter } = await import('./age.ts')
  const decrypter = new Decrypter()
  try {
    for (const key of keys) decrypter.addIdentity(key)
  } catch {
    // The library's message would repeat the key.
    throw badBackup('this is not a backup key: expected one whole line that begins with AGE-SECRET-KEY-1', keyHint)
  }
  return await decrypter.decrypt(dearmor(file)).catch((error: unknown) => {
    if (String(error).includes('no identity matched'))
      throw badBackup('the backup was encrypted for another key', keyHint)
    throw badBackup('the backup is damaged or incomplete', 'copy the file again, or take an older one')
  })
}
