/**
 * A backup of a cluster: the store and the CA in one file. It is gzip inside age (https://age-encryption.org/v1), as
 * ASCII-armored text, so the `age` program opens it too. See docs/formats/authority.md.
 */
import { createHash } from 'node:crypto'
import { pipeline, Readable } from 'node:stream'
import { setImmediate } from 'node:timers/promises'
import { createGunzip, createGzip } from 'node:zlib'
import { type RevocationList, readRevocationLists } from '@cluster/pki'
import { joinPem } from '@cluster/pki/internal'
import { isClusterError } from '@cluster/prelude'
import * as v from 'valibot'
import { armorStream, dearmorStream } from './age-armor.ts'
import { appendMac, createMacVerifier } from './backup-mac.ts'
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

/** Reads a backup file from its start. It is called once to check the file, and again for each reading of the store. */
export type BackupSource = () => AsyncIterable<Uint8Array> | Iterable<Uint8Array>

/** The decrypted content of a backup, from `decodeBackup`. It holds the CA's private keys, so keep it secret. */
export type ClusterBackup = {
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
  /** The fingerprints of the CAs that the cluster had had until then. */
  readonly caHistory: readonly string[]
  readonly revocationLists: readonly RevocationList[]
  /** `parts` reads the file again, and throws `trust/bad-backup` if that has changed. */
  readonly store: Omit<StoreContent, 'parts'> & { readonly parts: AsyncIterable<Uint8Array> }
}

const formatVersion = 1
const chunkSize = 64 * 1024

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

/**
 * Authenticates and encrypts a backup with the key in its keyring. It reads the store only as fast as the result is read,
 * and yields to the event loop between the parts.
 */
export async function* encodeBackup(
  backup: Omit<ClusterBackup, 'store'> & { readonly store: StoreContent },
): AsyncGenerator<Uint8Array> {
  const { keyring, revocationLists, members, caHistory, store, ...facts } = backup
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
  const compressed = pipeline(Readable.from(frames(), { objectMode: false }), createGzip({ chunkSize }), ignore)
  try {
    yield* armorStream(await encrypter.encrypt(ReadableStream.from(appendMac(compressed, identity))))
  } finally {
    // Closes the store's snapshot if the reader leaves early.
    compressed.destroy()
  }
}

/** An error of a pipeline also fails the iteration of its last stream. */
const ignore = (): void => undefined

const badBackup = (message: string, hint: string): TrustError => new TrustError('trust/bad-backup', message, { hint })

/**
 * Decrypts a backup and checks all of it, without keeping its store in memory. Nothing is parsed before its author is
 * known to have one of the keys.
 *
 * @param keyText a file of `fleetctl backup key`, which may hold several keys and comments
 * @param storeVersionMax the newest encoding of the store that the caller can read
 * @param options `allowsOldKey` accepts an author who lacks some of the keys, as the thief of a replaced key does
 * @throws `trust/bad-backup`, `trust/forged-backup`, `trust/old-backup-key`
 */
export async function decodeBackup(
  source: BackupSource,
  keyText: string,
  storeVersionMax: number,
  options: { readonly allowsOldKey?: boolean } = {},
): Promise<ClusterBackup> {
  const keys = keyText.match(/AGE-SECRET-KEY-1[0-9A-Z]+/g) ?? ['']
  const digests = await authenticate(decrypt(source, keys), keys)
  const read = () => readFrames(requireUnchanged(decrypt(source, keys), digests))
  let headerText = ''
  for await (const frame of read()) {
    headerText = frame.toString()
    break
  }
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
  if (!options.allowsOldKey && !keys.every((key) => header.secrets.backupKey.includes(key))) {
    const hint =
      'anyone who has the old key could have made this file. Take a newer backup or, if no such person could write to the place of this one, add --allow-old-key'
    throw new TrustError('trust/old-backup-key', 'the backup was made with a key that has been replaced', { hint })
  }
  async function* readParts(): AsyncGenerator<Uint8Array> {
    const frames = read()
    await frames.next()
    yield* frames
  }
  const { createdAtMs, programVersion, members, ca, caHistory, secrets, store } = header
  const [keyring, revocationLists] = [await assembleKeyring(ca, secrets), readRevocationLists(header.revocationLists)]
  return {
    createdAtMs,
    programVersion,
    members,
    keyring,
    caHistory,
    revocationLists,
    store: { ...store, parts: { [Symbol.asyncIterator]: readParts } },
  }
}

const digestOf = (chunk: Uint8Array): string => createHash('sha256').update(chunk).digest('base64')

/** Reads the content to its end, and returns the digest of each chunk. @throws `trust/forged-backup` */
async function authenticate(compressed: AsyncIterable<Uint8Array>, keys: readonly string[]) {
  const verifiers = keys.map(createMacVerifier)
  const digests: string[] = []
  for await (const chunk of compressed) {
    digests.push(digestOf(chunk))
    for (const { update } of verifiers) update(chunk)
  }
  if (!verifiers.some(({ isValid }) => isValid())) throw forgedBackup()
  return digests
}

/** Passes on only chunks that were authenticated. age always cuts a content at the same places. */
async function* requireUnchanged(compressed: AsyncIterable<Uint8Array>, digests: readonly string[]) {
  const changed = () => badBackup('the backup has changed while it was read', 'restore from a copy of the file')
  let count = 0
  for await (const chunk of compressed) {
    if (digestOf(chunk) !== digests[count++]) throw changed()
    yield chunk
  }
  if (count < digests.length) throw changed()
}

/** Yields the header's line, and then each part of the store. */
async function* readFrames(compressed: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
  const inflated = pipeline(Readable.from(compressed, { objectMode: false }), createGunzip({ chunkSize }), ignore)
  let chunks: Buffer[] = []
  let [heldBytes, neededBytes, hasHeader] = [0, 0, false]
  try {
    for await (const chunk of inflated) {
      chunks.push(chunk)
      heldBytes += chunk.length
      if (hasHeader ? heldBytes < neededBytes : !chunk.includes('\n')) continue
      let rest = Buffer.concat(chunks)
      if (!hasHeader) {
        yield rest.subarray(0, rest.indexOf('\n'))
        rest = rest.subarray(rest.indexOf('\n') + 1)
        hasHeader = true
      }
      for (; ; rest = rest.subarray(neededBytes)) {
        neededBytes = 4 + (rest.length < 4 ? 0 : rest.readUInt32BE())
        if (rest.length < neededBytes) break
        yield rest.subarray(4, neededBytes)
      }
      chunks = [rest]
      heldBytes = rest.length
    }
  } catch (error) {
    throw isClusterError(error) ? error : notBackup()
  }
  if (heldBytes > 0) throw notBackup()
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

async function* decrypt(source: BackupSource, keys: readonly string[]): AsyncGenerator<Uint8Array> {
  const keyHint = 'give the key that "fleetctl backup key" printed in the cluster that made the backup'
  const { Decrypter } = await import('./age.ts')
  const decrypter = new Decrypter()
  try {
    for (const key of keys) decrypter.addIdentity(key)
  } catch {
    // The library's message would repeat the key.
    throw badBackup('this is not a backup key: expected one whole line that begins with AGE-SECRET-KEY-1', keyHint)
  }
  const file = dearmorStream(source(), notBackup)
  try {
    yield* await decrypter.decrypt(ReadableStream.from(file))
  } catch (cause) {
    if (isClusterError(cause)) throw cause
    if ('syscall' in Object(cause))
      throw new TrustError('trust/bad-backup', 'the backup cannot be read', { hint: 'take another copy', cause })
    if (String(cause).includes('no identity matched'))
      throw badBackup('the backup was encrypted for another key', keyHint)
    throw badBackup('the backup is damaged or incomplete', 'copy the file again, or take an older one')
  } finally {
    await file.return(undefined)
  }
}
