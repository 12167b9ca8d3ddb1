/**
 * Decides whether a joining machine gets a certificate. Units and metadata are tied to machine IDs, so a new key gets an existing
 * ID only after the old machine was revoked or has expired, and only with a token that is bound to that ID.
 */

import { createHash } from 'node:crypto'
import { type Authority, type Certificate, computeKeyIdentifier, PkiError, readCsr, signCsr } from '@cluster/pki'
import { type CertificateLedger, certificateKeyId } from './ledger.ts'
import { verifyJoinSecret } from './token.ts'

/** A machine's request to join. */
export type AdmissionRequest = {
  /** The `secret` of a join token. */
  readonly secret: string
  /** A certificate request in PEM. Only its key is used. */
  readonly request: string
  readonly machine: string
  /** The DNS names and addresses for the certificate, as observed by the server and not as claimed by the machine. */
  readonly names: readonly string[]
  readonly lifetimeMs: number
  readonly now?: Date | undefined
}

/** Checks a joining machine's token and CSR, and issues its certificate. @throws `pki/not-allowed`, `pki/malformed` */
export async function admitMachine(
  signer: Authority,
  ledger: CertificateLedger,
  input: AdmissionRequest,
): Promise<Certificate> {
  const { secret, machine, names, lifetimeMs, now = new Date() } = input
  const claims = verifyJoinSecret(signer, secret)
  if (claims === undefined) throw refusal('the token is not of this cluster', 'make a new one')
  if (claims.expiresAtMs < now.getTime()) throw refusal('the token has expired', 'make a new one')
  const request = readCsr(input.request)
  const keyId = computeKeyIdentifier(request.publicKey)
  const replace = `join by the line of "fleetctl token create --replace ${machine}"`
  if ((await ledger.revokedKeyIds()).has(keyId))
    throw refusal(`the key of machine ${machine} was shut out`, `delete the key there, and ${replace}`)
  const current = (await ledger.machines()).find((one) => one.machine === machine)?.certificate
  const isCurrentKey = current !== undefined && certificateKeyId(current) === keyId
  if (current !== undefined && current.notAfter > now && !isCurrentKey)
    throw refusal(
      `there is a machine ${machine} with another key`,
      `if it was installed anew, revoke it, and ${replace}`,
    )
  const keyIds = (await ledger.issuedTo(machine)).map(certificateKeyId)
  // A token is bound to the keys that the machine had when the token was made. A machine that rejoins with its current
  // key may also reuse the token with which it joined, or use an unbound one.
  const acceptedHistories = isCurrentKey ? [keyIds, keyIds.filter((one) => one !== keyId), []] : [keyIds]
  if (!acceptedHistories.some((history) => claims.binding === hashMachineKeyHistory(machine, history))) {
    throw claims.binding === undefined
      ? refusal(`the ID ${machine} belongs to a machine that was revoked or has expired`, replace)
      : refusal('the token is for another machine, or has been used', 'make a new one')
  }
  return await ledger.add(
    await signCsr(signer, request, { profile: claims.role, subject: machine, names, lifetimeMs, now }),
  )
}

/** A hash of a machine ID and all its keys so far. A join token is bound to it, so a new key voids the token. */
export function hashMachineKeyHistory(machine: string, keyIds: readonly string[]): string | undefined {
  if (keyIds.length === 0) return undefined
  const text = [machine, ...new Set(keyIds.toSorted())].join()
  return createHash('sha256').update(text).digest('hex').slice(0, 32)
}

const refusal = (message: string, hint: string): PkiError => new PkiError('pki/not-allowed', message, { hint })
