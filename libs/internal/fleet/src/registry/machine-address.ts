/**
 * The address at which others reach a machine. It replaces the reported one in every view, so names, the API and its
 * clients never take an agent's word for it.
 */
import type { Kv } from '@cluster/kv'
import { canonicalIpAddress, ipAddressScope } from '@cluster/prelude'
import { forEachLimited } from '../for-each-limited.ts'
import type { RegistryMachine } from './cluster-view.ts'
import type { Keyspace } from './keyspace.ts'

const memberMark = ' member'

type AddressSources = {
  /** The value of the label `addressLabel`, if an operator has set it. */
  readonly labelled: string | undefined
  /** The address in the certificate. That of a member is followed by `memberMark`. */
  readonly certified: string | undefined
  readonly reported: string
  /** False in a cluster without a CA. It has no agents: each machine may write the whole registry. */
  readonly isCertificationRequired: boolean
}

/**
 * Chooses the operator's label, else the address that a member reports, else the certificate's. A label that repeats the
 * certificate settles a mismatch.
 */
export function chooseMachineAddress(sources: AddressSources): Pick<RegistryMachine, 'publicIp' | 'reportedIp'> {
  const [labelled, reported] = [canonical(sources.labelled ?? ''), canonical(sources.reported)]
  const certified = sources.certified?.replace(memberMark, '')
  // A member's report is its `public_ip`, or the address that it has joined with. It could set the label itself.
  const isBelieved = certified !== sources.certified && ipAddressScope(reported) === 'network'
  const unlabelled = isBelieved ? reported : unlabelledAddress({ ...sources, certified, reported })
  const publicIp = ipAddressScope(labelled) === undefined ? unlabelled : labelled
  return reported === publicIp || reported === '' || labelled === certified
    ? { publicIp }
    : { publicIp, reportedIp: reported }
}

const canonical = (text: string): string => canonicalIpAddress(text) ?? text

function unlabelledAddress({ certified, reported, isCertificationRequired }: AddressSources): string {
  if (certified === undefined) return isCertificationRequired ? '' : reported
  // Only a member can have a certificate for a host name.
  const isHostName = ipAddressScope(certified) === undefined && /^[\w.-]+$/.test(certified)
  return isHostName ? reported : certified
}

/** Stores the addresses of all certified machines, by ID. It writes only those that differ. @throws KvError */
export async function storeCertifiedAddresses(
  kv: Kv,
  keyspace: Keyspace,
  addresses: ReadonlyMap<string, { readonly address: string; readonly role: 'member' | 'agent' }>,
  signal?: AbortSignal,
): Promise<void> {
  const stored = new Map((await kv.range(keyspace.certified, signal)).entries.map(({ key, value }) => [key, value]))
  const put = async (key: string, value: string): Promise<void> => {
    if (stored.get(key) !== value) await kv.put(key, value, { signal })
  }
  await forEachLimited([...addresses], 16, ([machine, { address, role }]) =>
    put(keyspace.certifiedAddress(machine), role === 'member' ? address + memberMark : address),
  )
  // Last, so that no machine is without an address while the others are written.
  await put(keyspace.certificationRequired, 'true')
}
