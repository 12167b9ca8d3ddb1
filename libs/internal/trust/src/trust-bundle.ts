/** The trust bundle: the list of CAs that machines should trust, signed by the oldest CA in it. */

import { type KeyObject, sign, verify } from 'node:crypto'
import type { Certificate } from '@cluster/pki'
import { joinPem, readCertificates } from '@cluster/pki/internal'
import { tryOrUndefined } from '@cluster/prelude'

/** One line with the signature in base64, then the CA certificates. `key` belongs to the first CA. */
export function signTrustBundle(authorities: readonly Certificate[], key: KeyObject): string {
  const text = joinPem(authorities)
  return `${sign('sha256', Buffer.from(text), key).toString('base64')}\n${text}`
}

/**
 * The CAs in a bundle, or none if its signature is wrong.
 *
 * @param newest the newest CA that the machine trusts. Only its signature counts, so neither an old key nor a replayed bundle
 *   can undo a rotation
 */
export function verifyTrustBundle(bundle: string, newest: Certificate | undefined): readonly Certificate[] {
  const [, signature = '', text = ''] = /^(\S+)\n(.*)$/s.exec(bundle) ?? []
  const isSigned =
    newest !== undefined && verify('sha256', Buffer.from(text), newest.publicKey, Buffer.from(signature, 'base64'))
  return isSigned ? parsePemOrEmpty(readCertificates, text) : []
}

/** Parses untrusted text from the store. Text that is missing or malformed yields an empty list. */
export function parsePemOrEmpty<Value>(read: (text: string) => readonly Value[], text?: string): readonly Value[] {
  return tryOrUndefined(() => (text === undefined ? [] : read(text))) ?? []
}
