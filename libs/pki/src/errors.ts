import { ClusterError } from '@cluster/prelude'

/** What can go wrong with certificates, keys and depots. */
export type PkiErrorCode =
  /** A certificate, request, list or key cannot be read. Nothing of it was used. */
  | 'pki/malformed'
  /** A name cannot stand in a certificate. */
  | 'pki/invalid-name'
  /** A key is too short, or of a kind that TLS programs refuse. */
  | 'pki/weak-key'
  /** The signature of a request or of a revocation list does not match. */
  | 'pki/bad-signature'
  /** The authority may not issue what is asked for. */
  | 'pki/not-allowed'
  /** A private key is encrypted, and the passphrase is missing or wrong. */
  | 'pki/wrong-passphrase'
  /** The depot holds such a file already. Nothing was changed. */
  | 'pki/exists'
  /** The depot has no such file. */
  | 'pki/not-found'
  /** Others than the owner may read or change a private key. It was not used. */
  | 'pki/unsafe-mode'

/** A failure with certificates, keys or depots. Recognise it by its code. */
export class PkiError extends ClusterError<PkiErrorCode> {
  override readonly name = 'PkiError'
}

export const malformed = (reason: string, cause?: unknown): PkiError =>
  new PkiError('pki/malformed', reason, { hint: 'make the file again, or ask whoever made it', cause })
