/**
 * Decides whether a joining machine gets a certificate. Units and labels are tied to machine IDs, so a new key gets an
 * existing ID only after the old machine was revoked or has expired, and only with a token that names that ID.
 */

import { ipAddressScope } from '@cluster/prelude'
import { TrustError } from './errors.ts'
import { expiryOf } from './ledger.ts'
import type { MachineRecord, TokenRecord } from './records.ts'
import { isSecretOf } from './token.ts'

/** A joining machine: the ID that it asks for, its key, and the host name that it claims. */
export type Applicant = { readonly machine: string; readonly keyId: string; readonly hostName?: string | undefined }

type Records = ReadonlyMap<string, MachineRecord>

const newToken = 'make a new one: fleetctl token create'

export const refusal = (message: string, hint: string): TrustError => new TrustError('trust/refused', message, { hint })

/** Returns the token if the secret is its own and it has not expired. @throws `trust/refused` */
export function verifyToken(token: TokenRecord | undefined, secret: string, nowMs: number): TokenRecord {
  if (token === undefined) throw refusal('the token has expired, was cancelled, or is not of this cluster', newToken)
  if (!isSecretOf(token.hash, secret)) throw refusal('the token is not of this cluster', newToken)
  if (token.expiresAtMs < nowMs) throw refusal('the token has expired', newToken)
  return token
}

/**
 * Counts one use of a token, and chooses the machine ID. A key that has used the token before gets the same answer again,
 * because the first one may have been lost.
 *
 * @throws `trust/refused`, `trust/key-refused`
 */
export function useToken(token: TokenRecord, applicant: Applicant, records: Records, nowMs: number) {
  const { keyId } = applicant
  const earlier = token.uses.find((use) => use.keyId === keyId)
  const machine = earlier?.machine ?? chooseId(token, applicant, records, nowMs)
  checkKeyIsFree({ machine, keyId }, records, token)
  checkIdIsFree({ machine, keyId }, records.get(machine), token, nowMs)
  if (earlier !== undefined) return { machine, token }
  if (token.uses.length >= token.usesMax) throw usedUp(token)
  return { machine, token: { ...token, uses: [...token.uses, { machine, keyId }] } }
}

const usedUp = ({ usesMax }: TokenRecord): TrustError =>
  refusal(`the token has been used ${usesMax === 1 ? 'once' : `${usesMax} times`}, which is its limit`, newToken)

/**
 * A successor takes its own former ID, or that of the machine with its host name, or the only one that is vacant. Labels
 * and secrets follow the ID, so this function does not guess among several.
 */
function chooseId(token: TokenRecord, { machine, hostName }: Applicant, records: Records, nowMs: number): string {
  if (token.replaces.length === 0) return machine
  const unused = token.replaces.filter((one) => !token.uses.some((use) => use.machine === one.machine))
  if (unused.some((one) => one.machine === machine)) return machine
  const namesakes = unused.filter((one) => hostName !== undefined && one.hostName === hostName)
  const candidates = namesakes.length > 0 ? namesakes : unused
  // Another token may have filled a place.
  const vacant = candidates.filter((one) => !hasValidCertificate(records.get(one.machine), nowMs))
  if (vacant.length > 1) {
    const places = vacant.map((one) => `${one.hostName ?? 'a machine'} (${one.machine})`).join(', ')
    throw refusal(
      `the host name of this machine does not tell which of these machines it replaces: ${places}`,
      'give this machine the host name of its predecessor, or paste the line from this command on a member: fleetctl token create --replace ID',
    )
  }
  const chosen = vacant[0] ?? candidates[0]
  if (chosen === undefined) throw usedUp(token)
  return chosen.machine
}

const hasValidCertificate = (record: MachineRecord | undefined, nowMs: number): boolean =>
  record?.current !== undefined && expiryOf(record.current) > nowMs

function checkKeyIsFree({ machine, keyId }: Applicant, records: Records, token: TokenRecord): void {
  for (const [id, { current, revokedKeyIds }] of records) {
    if (current?.keyId === keyId && id !== machine)
      throw refusal(`this machine is in the cluster already, as ${id}`, 'paste the line on the machine that is to join')
    if (!revokedKeyIds.includes(keyId)) continue
    // With a token that hands over an ID, the client tries again with a new key.
    const code = token.replaces.length > 0 || id !== machine ? 'trust/key-refused' : 'trust/refused'
    throw new TrustError(code, `the key of machine ${id} was revoked`, { hint: replaceHint(id) })
  }
}

const replaceHint = (machine: string): string =>
  `on a member: fleetctl machine replace ${machine}, and paste the line that it prints on this machine`

/** @throws `trust/refused` unless the ID is new, belongs to this key, or is vacant and named in the token */
export function checkIdIsFree(
  { machine, keyId }: Applicant,
  record: MachineRecord | undefined,
  token: TokenRecord,
  nowMs: number,
): void {
  if (record === undefined || record.current?.keyId === keyId) return
  if (hasValidCertificate(record, nowMs)) {
    const clone = 'if it is a clone, give it an ID of its own: systemd-id128 new > /etc/machine-id'
    const hint = `if this machine was reinstalled, ${replaceHint(machine)}; ${clone}`
    throw refusal(`there is a machine ${machine} with another key`, hint)
  }
  if (!token.replaces.some((one) => one.machine === machine))
    throw refusal(`the ID ${machine} belongs to a machine that was revoked or has expired`, replaceHint(machine))
  if (record.cleanup !== undefined)
    throw refusal(`the revocation of ${machine} is not finished`, 'paste the line again in a few seconds')
}

/**
 * A certified address becomes a destination for other machines, so it must mean the same host to them. A loopback or
 * link-local address does so only if the member has one too, as in a cluster on one computer.
 *
 * @throws `trust/refused`
 */
export function checkAddressScope(address: string, memberAddress: string): void {
  const scope = ipAddressScope(address)
  const memberScope = memberAddress === 'localhost' ? 'host' : ipAddressScope(memberAddress)
  if (scope === 'network' || (scope !== undefined && scope === memberScope)) return
  throw refusal(
    `other machines cannot reach this machine at ${address}`,
    "add its address in the cluster's network to the command",
  )
}
