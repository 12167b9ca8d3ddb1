import { ClusterError, isClusterError } from '@cluster/prelude'

/** The codes of `PkiError`. */
export type PkiErrorCode =
  /** An argument of a function for certificates is missing, unknown or has the wrong type; the message names it. */
  | 'pki/invalid-argument'
  /** A certificate, request, CRL or key cannot be parsed. */
  | 'pki/malformed'
  /** A subject or an alternative name is not valid in a certificate. */
  | 'pki/invalid-name'
  /** A key is too short, too costly to use, or of a kind that TLS programs refuse. */
  | 'pki/weak-key'
  /** The signature of a request or of a revocation list does not match. */
  | 'pki/bad-signature'
  /** The CA may not issue the requested certificate or CRL. */
  | 'pki/not-allowed'
  /** A private key is encrypted, and the passphrase is missing or wrong. */
  | 'pki/wrong-passphrase'
  /** The depot already has a file of that name. Nothing was changed. */
  | 'pki/exists'
  /** The depot has no such file. */
  | 'pki/not-found'
  /** A file was not used, because its permissions let other users change it or read a private key. */
  | 'pki/unsafe-mode'

/** A failure with certificates, keys or depots. Recognise it by its code. */
export class PkiError extends ClusterError<PkiErrorCode> {
  override readonly name = 'PkiError'
}

/** Whether `error` is a `PkiError`. */
export const isPkiError = (error: unknown): error is PkiError => isClusterError(error) && error.code.startsWith('pki/')

export const malformedError = (reason: string, cause?: unknown): PkiError =>
  new PkiError('pki/malformed', reason, { hint: 'make the file again, or ask whoever made it', cause })

/** A `pki/not-allowed` error. */
export const notAllowedError = (message: string, hint: string) => new PkiError('pki/not-allowed', message, { hint })

/**
 * Runs a parser on the content of a file. Parsers see only text, so every caller that has read a file must use this.
 *
 * @throws the parser's error, with `path` in its message unless it is about a passphrase
 */
export function parsingFile<Value>(path: string, parse: () => Value): Value {
  const withPath = (error: unknown): never => {
    if (!(error instanceof PkiError) || error.code === 'pki/wrong-passphrase') throw error
    throw new PkiError(error.code, `${path}: ${error.message}`, { hint: error.hint, cause: error.cause })
  }
  try {
    const value = parse()
    // The cast is safe: the promise has the same type, and only another reason for a rejection.
    return value instanceof Promise ? (value.catch(withPath) as Value) : value
  } catch (error) {
    return withPath(error)
  }
}
