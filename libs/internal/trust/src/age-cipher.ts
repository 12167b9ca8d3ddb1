/**
 * Encryption with age (https://age-encryption.org/v1) for X25519 keys, as ASCII-armored text. The library is loaded at
 * the first call.
 */
import { armor, dearmor } from './age-armor.ts'

/** The `AgeCipher` of `@cluster/fleet`. It passes on none of the library's errors about keys, which may repeat them. */
export const ageCipher = {
  async generateKey(): Promise<{ readonly identity: string; readonly recipient: string }> {
    const { generateX25519Identity, identityToRecipient } = await import('./age.ts')
    const identity = await generateX25519Identity()
    return { identity, recipient: await identityToRecipient(identity) }
  },
  async recipientOf(identity: string): Promise<string | undefined> {
    const { identityToRecipient } = await import('./age.ts')
    return await identityToRecipient(identity).catch(() => undefined)
  },
  async encrypt(plain: Uint8Array, recipients: readonly string[]): Promise<string> {
    const encrypter = new (await import('./age.ts')).Encrypter()
    for (const recipient of recipients) encrypter.addRecipient(recipient)
    return armor(await encrypter.encrypt(plain))
  },
  async decrypt(sealed: string, identities: readonly string[]): Promise<Uint8Array | undefined> {
    const decrypter = new (await import('./age.ts')).Decrypter()
    try {
      for (const identity of identities) decrypter.addIdentity(identity)
      return await decrypter.decrypt(dearmor(sealed))
    } catch {
      return undefined
    }
  },
}
