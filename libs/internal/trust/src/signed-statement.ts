/**
 * Messages that a machine signs with its own key, for a receiver that may know only an earlier or a later CA. TLS cannot
 * authenticate those. Each message has the cluster's links: for every rotation, the old CA's signature over the new CA, as
 * in RFC 4210 §4.4. They are the trust bundles of the rotations' first steps.
 */
import { type KeyObject, sign, verify } from 'node:crypto'
import { type Certificate, readCertificate } from '@cluster/pki'
import { isIssuedBy, isMachineRole, readCertificateRole, readCertificates } from '@cluster/pki/internal'
import { tryOrUndefined } from '@cluster/prelude'
import * as v from 'valibot'
import type { ParsedMachineCredentials } from './machine-trust.ts'
import { linksSchema } from './records.ts'
import { parsePemOrEmpty, verifyTrustBundle } from './trust-bundle.ts'

export const statementSchema = v.object({
  certificate: v.pipe(v.string(), v.maxLength(4096)),
  links: linksSchema,
  text: v.string(),
  /** In base64. */
  signature: v.string(),
})

export type SignedStatement = v.InferOutput<typeof statementSchema>

/** A machine's credentials, and the links that it knows, oldest first. */
export type StatementCredentials = ParsedMachineCredentials & { readonly links: readonly string[] }

export type Signer = {
  readonly machine: string
  readonly isMember: boolean
  /** False if its certificate is revoked, or is not from a CA that the receiver trusts or from a successor of one. */
  readonly isTrusted: boolean
}

/** The prefix keeps these signatures apart from those that the same key makes for TLS. */
const bytesOf = (text: string): Buffer => Buffer.from(`cluster statement\n${text}`)

export function signStatement(
  text: string,
  { certificate, links }: StatementCredentials,
  key: KeyObject,
): SignedStatement {
  const signature = sign('sha256', bytesOf(text), key).toString('base64')
  return { certificate: certificate.pem, links: [...links], text, signature }
}

/** The CAs that links lead away from. The links must be the machine's own, because they are not verified. */
export const predecessorsIn = (links: readonly string[]): readonly Certificate[] =>
  links.flatMap((link) => parsePemOrEmpty(readCertificates, link).slice(0, 1))

/**
 * The machine that has signed a statement; undefined if it has never belonged to this cluster. Validity periods are
 * ignored, because the clock of a machine from an old image may be wrong too.
 */
export function verifyStatement(statement: SignedStatement, own: StatementCredentials): Signer | undefined {
  const certificate = tryOrUndefined(() => readCertificate(statement.certificate))
  const { role, holder = '' } = (certificate && readCertificateRole(certificate)) ?? {}
  if (certificate === undefined || !isMachineRole(role)) return undefined
  const isFrom = (anchors: readonly Certificate[]): boolean =>
    withSuccessors(anchors, statement.links).some((authority) => isIssuedBy(certificate, authority))
  const isCurrent = isFrom(own.authorities)
  if (!isCurrent && !isFrom(predecessorsIn(own.links))) return undefined
  const signature = Buffer.from(statement.signature, 'base64')
  if (!tryOrUndefined(() => verify('sha256', bytesOf(statement.text), certificate.publicKey, signature)))
    return undefined
  const isRevoked = own.revocationLists.some(({ revoked }) => revoked.has(certificate.serial))
  return { machine: holder, isMember: role === 'member', isTrusted: isCurrent && !isRevoked }
}

/** Links are followed only from an old CA to a new one. Each costs at most one signature check. */
function withSuccessors(anchors: readonly Certificate[], links: readonly string[]): readonly Certificate[] {
  const found = [...anchors]
  for (const link of links) {
    const signer = found.find(({ pem }) => link.startsWith(pem.trim(), link.indexOf('\n') + 1))
    found.push(...verifyTrustBundle(link, signer).slice(1, 2))
  }
  return found
}
