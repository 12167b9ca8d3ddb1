import { text } from 'node:stream/consumers'
import { gunzipSync, gzipSync } from 'node:zlib'
import { createRevocationList } from '@cluster/pki'
import { expect, it } from 'vitest'
import { ageCipher } from './age-cipher.ts'
import { decodeBackup, encodeBackup } from './backup.ts'
import { createMacVerifier } from './backup-mac.ts'
import { createKeyring } from './keyring.ts'

/** A new cluster's key, and its backup as it is inside the encryption. */
async function backUp() {
  const keyring = await createKeyring()
  const store = { index: 1, term: 1, version: 1, parts: [Buffer.from('a unit')] }
  const chunks = encodeBackup({
    createdAtMs: 0,
    programVersion: '1',
    members: [],
    caHistory: [],
    keyring,
    revocationLists: [await createRevocationList(keyring.signer, { revoked: [] })],
    store,
  })
  const file = await text(chunks)
  return { key: keyring.backupKey, content: Buffer.from((await ageCipher.decrypt(file, [keyring.backupKey])) ?? []) }
}

const [own, forger] = [await backUp(), await backUp()]
const recipient = (await ageCipher.recipientOf(own.key)) ?? ''
async function decode(content: Uint8Array, keys = own.key) {
  const file = Buffer.from(await ageCipher.encrypt(content, [recipient]))
  return await decodeBackup(() => [file], keys, 1)
}
function hasValidMac(content: Uint8Array, key: string): boolean {
  const { update, isValid } = createMacVerifier(key)
  for (let at = 0; at < content.length; at += 60) update(content.subarray(at, at + 60))
  return isValid()
}
const edit = (content: Buffer, from: string, to: string) => gzipSync(gunzipSync(content).toString().replace(from, to))
const inFormat = (version: number, content: Buffer) => edit(content, '"clusterBackup":1', `"clusterBackup":${version}`)

it.each([
  ['the backup of another cluster', forger.content],
  ['the same without a MAC', inFormat(1, forger.content)],
  ['the same in a future format', inFormat(2, forger.content)],
  ['a backup whose MAC was removed', inFormat(1, own.content)],
  ['a backup with more after it', Buffer.concat([own.content, forger.content])],
  ['a backup with more before it', Buffer.concat([forger.content, own.content])],
  ['nothing', Buffer.alloc(0)],
])('a file that is encrypted to the right key is refused if it holds %s', (_, content) =>
  expect(decode(content)).rejects.toMatchObject({ code: 'trust/forged-backup' }),
)

it('the MAC covers every byte', () => {
  expect(hasValidMac(own.content, own.key)).toBe(true)
  expect(own.content.findIndex((byte, at) => hasValidMac(own.content.with(at, byte ^ 1), own.key))).toBe(-1)
})

it('a genuine backup is read', async () => expect(await decode(own.content)).toMatchObject({ programVersion: '1' }))

it('the holder of a replaced key cannot make a backup, whatever the order of the keys', async () => {
  for (const keys of [`${own.key}\n${forger.key}`, `${forger.key}\n${own.key}`])
    await expect(decode(forger.content, keys)).rejects.toMatchObject({ code: 'trust/old-backup-key' })
})
