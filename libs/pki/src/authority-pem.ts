/** An authority as one PEM text: its certificate, the intermediates above it, and its private key. */
import { rules, validate } from './arguments.ts'
import { type Authority, authorityFromCertificate } from './authority.ts'
import { isSelfIssued, readCertificate, readCertificates } from './certificate.ts'
import { notAllowedError } from './errors.ts'
import { readKey, renderKey } from './key.ts'
import { joinPem } from './pem.ts'

/**
 * The text from which `readAuthority` restores an authority. It contains the private key, encrypted only with a
 * passphrase, so write it with `mode: 0o600`. Peers need only `authority.certificate.pem`.
 *
 * @throws `pki/invalid-argument`
 */
export function renderAuthority(authority: Authority, passphrase?: string | Buffer | undefined): string {
  validate.argument('authority', authority, rules.authority)
  const { certificate, chain, key } = authority
  const above = chain.filter(({ fingerprint }) => fingerprint !== certificate.fingerprint)
  return joinPem([certificate, ...above]) + renderKey(key, passphrase)
}

/**
 * Reads the text of `renderAuthority`, or the certificate of any CA followed by its private key.
 *
 * @throws `pki/malformed`, `pki/wrong-passphrase`, `pki/invalid-argument`; `pki/not-allowed` if the certificate is not
 *   that of a CA, or the key is not its key
 */
export async function readAuthority(
  pem: string | Buffer,
  passphrase?: string | Buffer | undefined,
): Promise<Authority> {
  validate.argument('pem', pem, rules.data)
  const certificate = readCertificate(pem)
  if (certificate.extensions.basicConstraints === undefined)
    throw notAllowedError(`${certificate.subject} is not an authority`, 'pass the text of renderAuthority')
  const chain = readCertificates(pem).filter((one) => !isSelfIssued(one))
  return authorityFromCertificate(certificate, await readKey(pem, passphrase), chain)
}
