/**
 * Encryption with age (https://age-encryption.org/v1) for X25519 keys, as ASCII-armored text. The library is loaded at
 * the first call.
 * @packageDocumentation
 */

const armorBegin = '-----BEGIN AGE ENCRYPTED FILE-----'

/** Whether a text begins as an armored age file does. */
export const isArmored = (text: string): boolean => text.startsWith(armorBegin)

/** Armors an age file. The library's own armor takes seconds for a large one, without yielding. */
export const armor = (file: Uint8Array): string =>
  `${armorBegin}\n${Buffer.from(file)
    .toString('base64')
    .replace(/.{1,64}/g, '$&\n')}-----END AGE ENCRYPTED FILE-----\n`

/** The age file in an armored text. */
export const dearmor = (text: string): Uint8Array => Buffer.from(text.replace(/^-----.*$/gm, ''), 'base64')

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
