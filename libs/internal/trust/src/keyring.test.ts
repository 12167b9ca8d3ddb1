import { createKey } from '@cluster/pki'
import { expect, it } from 'vitest'
import { advanceKeyring, createKeyring, openKeyring, sealKeyring } from './keyring.ts'

const now = new Date('2030-07-01T12:00:00Z')
const first = await createKeyring(now)

it('a CA is valid for ten years', () => expect(first.signer.certificate.notAfter.getUTCFullYear()).toBe(2040))

it('a rotation adds a CA, then lets it sign, then drops the old one, and keeps the key of backups', async () => {
  const key = await createKey()
  let keyring = first
  for (const expected of [['old signs', 'new'], ['old', 'new signs'], ['new signs']]) {
    const record = await sealKeyring(await advanceKeyring(keyring, now), [key])
    keyring = (await openKeyring(record, key)) ?? expect.unreachable()
    const { authorities, signer, backupKey } = keyring
    const states = authorities.map((one) => {
      const age = one.key.equals(first.signer.key) ? 'old' : 'new'
      return one === signer ? `${age} signs` : age
    })
    expect(states).toEqual(expected)
    expect(backupKey).toBe(first.backupKey)
  }
})
