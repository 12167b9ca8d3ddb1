/** The port for encryption with age (https://age-encryption.org/v1). `@cluster/trust` implements it. */

/** An X25519 key of age: `AGE-SECRET-KEY-1…` and `age1…`. */
export type AgeKey = { readonly identity: string; readonly recipient: string }

/** The encryption of secrets with age. `@cluster/trust` implements it, and `@cluster/testing` has a fake. */
export type AgeCipher = {
  /** Creates a new identity (the private key) with its recipient (the public key). */
  readonly generateKey: () => Promise<AgeKey>
  /** `undefined` if the text is not an identity. */
  readonly recipientOf: (identity: string) => Promise<string | undefined>
  /** Returns an armored age file that each of the recipients can open. */
  readonly encrypt: (plain: Uint8Array, recipients: readonly string[]) => Promise<string>
  /** `undefined` if none of the identities opens the file, or if it is damaged. */
  readonly decrypt: (sealed: string, identities: readonly string[]) => Promise<Uint8Array | undefined>
}

/** What a fleetd needs for secrets. */
export type AgePort = {
  readonly cipher: AgeCipher
  /** This machine's own key, which outlives reboots. Its recipient is published in the machine key. */
  readonly machineKey: AgeKey
}
