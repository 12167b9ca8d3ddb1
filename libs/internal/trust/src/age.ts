/** The age library, in a file of its own so that a bundled program loads it only when it needs it. */
export { Decrypter, Encrypter, generateX25519Identity, identityToRecipient } from 'age-encryption'
