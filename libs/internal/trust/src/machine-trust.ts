/**
 * The certificate, CAs and CRLs that a machine holds, and which updates it accepts. Updates arrive through the store, where an
 * attacker may have written them, so only signatures count. See docs/decisions/014-how-machines-join.md.
 */
import type { KeyObject } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import {
  type Certificate,
  check,
  type RevocationList,
  readCertificate,
  readKey,
  readRevocationLists,
} from '@cluster/pki'
import { hasIssuerName, isCrlIssuedBy, isIssuedBy, parsingFile, readCertificates } from '@cluster/pki/internal'
import type { LocalAuthority, MachineCredentialStorage } from './storage.ts'
import { parsePemOrEmpty, verifyTrustBundle } from './trust-bundle.ts'

/** The parsed credentials of a machine. */
export type ParsedMachineCredentials = {
  readonly certificate: Certificate
  /** One CA; during a rotation, the old one and then the new one. */
  readonly authorities: readonly Certificate[]
  readonly revocationLists: readonly RevocationList[]
}

/** Untrusted texts from the store. A part that cannot be parsed is ignored. */
export type TrustUpdate = {
  readonly certificate?: string | undefined
  /** The signed list of CAs to trust, as the CA publishes it. */
  readonly trustBundle?: string | undefined
  readonly revocationLists?: string | undefined
}

type ReadableStorage = Pick<MachineCredentialStorage, 'read' | 'pathOf'>

async function readPart<Value>(
  { read, pathOf }: ReadableStorage,
  part: Parameters<ReadableStorage['read']>[0],
  parse: (text: string) => Value,
): Promise<Awaited<Value>> {
  const text = await read(part)
  return await parsingFile(pathOf?.(part) ?? part, () => parse(text))
}

/** Reads and parses the machine's certificate, trusted CAs and CRLs. @throws `pki/malformed`, which names the file */
export const readMachineCredentials = async (storage: ReadableStorage): Promise<ParsedMachineCredentials> => ({
  certificate: await readPart(storage, 'certificate', readCertificate),
  authorities: await readPart(storage, 'authorities', readCertificates),
  revocationLists: await readPart(storage, 'revoked', readRevocationLists),
})

export const readMachineKey = (storage: ReadableStorage): Promise<KeyObject> => readPart(storage, 'key', readKey)

/**
 * Replaces a member's copy of the CA, unless the machine has another key by now: fleetctl has then moved it to another
 * cluster, or restored one, and the copy belongs to that.
 */
export function saveAuthority(
  storage: MachineCredentialStorage,
  authority: LocalAuthority,
  machineKey: KeyObject,
): Promise<void> {
  const { withLock = (work) => work() } = storage
  return withLock(async () => {
    if ((await readMachineKey(storage)).equals(machineKey)) await storage.writeAuthority(authority)
  })
}

/** The machine's credentials after an update. No update can roll back its CAs or CRLs, or make the machine distrust its own certificate. */
export function applyTrustUpdate(
  held: ParsedMachineCredentials,
  update: TrustUpdate,
  now: Date,
): ParsedMachineCredentials {
  const lists = [...held.revocationLists, ...parsePemOrEmpty(readRevocationLists, update.revocationLists)]
  const newestListOf = (authority: Certificate): readonly RevocationList[] =>
    lists
      .filter((list) => isCrlIssuedBy(list, authority))
      .sort((one, other) => Number(other.number - one.number))
      .slice(0, 1)
  const [offered] = parsePemOrEmpty(readCertificates, update.certificate)
  const certificate = offered !== undefined && isRenewalFor(held, offered, now) ? offered : held.certificate
  const bundled = verifyTrustBundle(update.trustBundle ?? '', held.authorities.at(-1))
  const isUsable =
    bundled.some((one) => isIssuedBy(certificate, one)) && bundled.every((one) => newestListOf(one).length > 0)
  const authorities = isUsable ? bundled : held.authorities
  return { certificate, authorities, revocationLists: authorities.flatMap(newestListOf) }
}

/**
 * Whether an offered certificate may replace the held one. It may expire earlier: the held one can be from a wrong clock.
 * It may not come from an older CA, which would undo a step of a rotation.
 */
function isRenewalFor(
  { certificate, authorities }: ParsedMachineCredentials,
  offered: Certificate,
  now: Date,
): boolean {
  const rankOf = (one: Certificate): number => authorities.findIndex((authority) => hasIssuerName(one, authority))
  return (
    offered.pem !== certificate.pem &&
    offered.publicKey.equals(certificate.publicKey) &&
    isDeepStrictEqual(offered.extensions.subjectAltName, certificate.extensions.subjectAltName) &&
    rankOf(offered) >= rankOf(certificate) &&
    check(offered, { authorities, purpose: 'client', now }).every(({ severity }) => severity !== 'error')
  )
}
