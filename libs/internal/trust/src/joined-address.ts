/** The address with which a machine has joined its cluster. No setting holds it. */
import { lookup } from 'node:dns/promises'
import { readFile } from 'node:fs/promises'
import { urlHostname } from '@cluster/http'
import { readCertificate } from '@cluster/pki'
import { readCertificateRole, readPkiFile } from '@cluster/pki/internal'
import { canonicalIpAddress, ipAddressScope } from '@cluster/prelude'
import { addressInCertificate } from './ledger.ts'
import { resolveTrustDirectoryPaths } from './trust-paths.ts'
import { copyPathOf } from './trust-repair.ts'

/** The address with which a machine has joined. */
export type JoinedAddress = {
  /** A canonical IP address. */
  readonly address: string
  /** The machine must have it on an interface. False for an agent that has never had it, as behind NAT. */
  readonly isRequired: boolean
}

/**
 * The address of a member's peer listener, or else that of the machine's certificate. A host name is resolved as the
 * listeners resolve it. Undefined if the machine has neither, or they cannot be read. Never rejects.
 *
 * @param settings those of fleet.conf; `''` if not set
 */
export async function readJoinedAddress(settings: {
  readonly trustDir: string
  readonly peerAddress: string
}): Promise<JoinedAddress | undefined> {
  const { trustDir, peerAddress } = settings
  if (trustDir === '') return undefined
  const peer = URL.canParse(peerAddress) ? await resolve(urlHostname(peerAddress)) : undefined
  if (peer !== undefined && ipAddressScope(peer) === 'network') return { address: peer, isRequired: true }
  const { certFile } = resolveTrustDirectoryPaths(trustDir)
  // fleetd mends a damaged certificate only after it has chosen its address.
  const certificate = await readPkiFile(certFile, readCertificate)
    .catch(() => readPkiFile(copyPathOf(certFile), readCertificate))
    .catch(() => undefined)
  const address = certificate && (await resolve(addressInCertificate(certificate)))
  if (certificate === undefined || address === undefined) return undefined
  const seen = await readFile(resolveTrustDirectoryPaths(trustDir).seenAddressFile, 'utf8').catch(() => '')
  return { address, isRequired: seen === address || readCertificateRole(certificate)?.role === 'member' }
}

const resolve = async (host: string): Promise<string | undefined> =>
  host === '' ? undefined : (canonicalIpAddress(host) ?? (await lookup(host).catch(() => undefined))?.address)
