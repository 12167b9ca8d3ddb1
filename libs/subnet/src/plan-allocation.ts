/**
 * Chooses this machine's subnet from one listing of the leases. It follows the original flannel (docs/rules/flannel.md
 * §3), with improvements: it never takes or deletes another machine's lease, and it checks the previous subnet and its
 * own lease for overlaps. If two leases overlap, the older one wins.
 */
import type { Random } from '@cluster/prelude'
import { pickFreeSubnet } from './free-subnets.ts'
import {
  formatIp4,
  formatIp6,
  type Ip4,
  type Ip6,
  isUnicastHostAddress,
  type Net4,
  type Net6,
  toNet4,
  toNet6,
} from './ip-net.ts'
import { describeSubnet, type Lease, type Subnet, sameSubnet, subnetKey, subnetsOverlap } from './lease.ts'
import type { NetworkConfig } from './network-config.ts'

/** A lease from a listing. Extra fields that the caller adds, such as a revision, are returned in the plan. */
export type ListedLease = Lease & {
  /** The last segment of the lease's key in the store. */
  readonly key: string
  /** The revision that created the key. If absent, every other lease counts as older. */
  readonly createdRevision?: number | undefined
}

/** All entries below `PREFIX/subnets`, at one revision. */
export type LeaseListing<Listed extends ListedLease = ListedLease> = {
  readonly leases: readonly Listed[]
  /** Subnets whose key exists but whose value is invalid. They are not allocated. */
  readonly blocked?: readonly Subnet[] | undefined
}

/** The machine that requests a subnet. */
export type SubnetRequest = {
  readonly config: NetworkConfig
  /** Identifies the machine: a lease with this address is its own. */
  readonly publicIp: Ip4
  /** Identifies the machine when IPv4 is disabled. */
  readonly publicIpv6?: Ip6 | undefined
  /** The subnet of the last run, from the subnet file. */
  readonly previous?: Subnet | undefined
  /** Accept only this subnet. Used to restore a lost lease while its subnet is in use. */
  readonly only?: Subnet | undefined
}

/** The steps of an allocation. The caller performs the deletions first, then `outcome`. */
export type AllocationPlan<Listed extends ListedLease = ListedLease> = {
  /** This machine's obsolete leases. */
  readonly deletions: readonly { readonly lease: Listed; readonly reason: string }[]
  readonly outcome:
    | { readonly kind: 'adopt'; readonly lease: Listed; readonly reason: string }
    | { readonly kind: 'create'; readonly key: string; readonly subnet: Subnet; readonly reason: string }
    | { readonly kind: 'out-of-subnets'; readonly reason: string }
    | { readonly kind: 'taken'; readonly subnet: Subnet; readonly reason: string }
}

/**
 * Plans an allocation from one listing.
 * @param lost keys whose create has already failed in this allocation; the previous subnet is not reused if it is among
 *   them
 * @returns a plan whose `reason` texts are the original flannel's log lines, where it has one
 */
export function planAllocation<Listed extends ListedLease>(
  applicant: SubnetRequest,
  listing: LeaseListing<Listed>,
  random: Random,
  lost: readonly string[] = [],
): AllocationPlan<Listed> {
  const { config, only } = applicant
  const own = listing.leases.filter((lease) => isOwnLease(applicant, lease))
  const wanted = own.filter(({ subnet }) => only === undefined || sameSubnet(subnet, only))
  const adopted = wanted.find(
    (lease) =>
      subnetFitsNetworkConfig(lease.subnet, config) &&
      findOlderOverlappingLease(applicant, listing, lease) === undefined,
  )
  const owner = describeOwner(applicant)
  if (adopted !== undefined) {
    const reason = `Found lease (${describeSubnet(adopted.subnet)}) for current IP (${owner}), reusing`
    return { deletions: [], outcome: { kind: 'adopt', lease: adopted, reason } }
  }
  const deletions = own.map((lease) => ({ lease, reason: uselessReason(lease, owner, config) }))
  // As in the original flannel, leases that are about to be deleted still count as taken.
  const taken = [...foreignSubnets(applicant, listing), ...own.map(({ subnet }) => subnet)]
  const isUnused = (subnet: Subnet): boolean => !taken.some((other) => subnetsOverlap(subnet, other))
  const previous = only ?? applicant.previous
  if (
    previous !== undefined &&
    subnetFitsNetworkConfig(previous, config) &&
    isUnused(previous) &&
    !lost.includes(subnetKey(previous))
  ) {
    const reason = `Found previously leased subnet (${describeSubnet(previous)}), reusing`
    return { deletions, outcome: { kind: 'create', key: subnetKey(previous), subnet: previous, reason } }
  }
  if (only !== undefined) {
    const reason = `subnet ${describeSubnet(only)} is no longer free for ${owner}`
    return { deletions: [], outcome: { kind: 'taken', subnet: only, reason } }
  }
  const candidate = pickFreeSubnet(config, taken, random)
  const range = describeRange(config)
  if (candidate === undefined) {
    const reason = `no subnet in the range ${range} is free of the ${taken.length} that are leased`
    return { deletions, outcome: { kind: 'out-of-subnets', reason } }
  }
  return { deletions, outcome: { kind: 'create', ...candidate, reason: `Picking subnet in range ${range}` } }
}

/** Whether the lease belongs to the requesting machine. */
export const isOwnLease = ({ config, publicIp, publicIpv6 }: SubnetRequest, { attributes }: Lease): boolean =>
  config.enableIpv4
    ? attributes.publicIp === publicIp && publicIp !== 0
    : publicIpv6 !== undefined && attributes.publicIpv6 === publicIpv6

/** Whether the lease has an owner, that is, whether it contains a public IP address. */
const isOwned = ({ config }: SubnetRequest, { attributes }: Lease): boolean =>
  config.enableIpv4 ? isUnicastHostAddress(attributes.publicIp) : attributes.publicIpv6 !== undefined

/** Whether a subnet covers the whole network. Such a lease is ignored, or no machine could get a subnet. */
export const coversWholeNetwork = (
  { length }: { readonly length: number },
  network: { readonly length: number },
): boolean => length <= network.length

/** The leases of other machines, except those that cover the whole network. */
function foreignLeases<Listed extends ListedLease>(
  applicant: SubnetRequest,
  { leases }: LeaseListing<Listed>,
): readonly Listed[] {
  const { network, subnetLength, ipv6 } = applicant.config
  // flannel 0.9 accepts a network that consists of one subnet, so a lease of the configured length always counts.
  const isWide4 = (net: Net4): boolean => coversWholeNetwork(net, network) && net.length < subnetLength
  const isWide6 = (net: Net6): boolean =>
    ipv6 !== undefined && coversWholeNetwork(net, ipv6.network) && net.length < ipv6.subnetLength
  return leases.filter(
    (lease) =>
      !isOwnLease(applicant, lease) &&
      isOwned(applicant, lease) &&
      !(lease.subnet.v4 !== undefined && isWide4(lease.subnet.v4)) &&
      !(lease.subnet.v6 !== undefined && isWide6(lease.subnet.v6)),
  )
}

/** The subnets that must not be allocated: other machines' leases, and ownerless entries that fit this network. */
function foreignSubnets(applicant: SubnetRequest, listing: LeaseListing): readonly Subnet[] {
  const nameless = [
    ...listing.leases.filter((lease) => !isOwned(applicant, lease)).map(({ subnet }) => subnet),
    ...(listing.blocked ?? []),
  ]
  return [
    ...foreignLeases(applicant, listing).map(({ subnet }) => subnet),
    ...nameless.filter((subnet) => subnetFitsNetworkConfig(subnet, applicant.config)),
  ]
}

/** Finds an older lease of another machine that overlaps the given one. */
export const findOlderOverlappingLease = <Listed extends ListedLease>(
  applicant: SubnetRequest,
  listing: LeaseListing<Listed>,
  { subnet, createdRevision = Number.POSITIVE_INFINITY }: ListedLease,
): Listed | undefined =>
  foreignLeases(applicant, listing).find(
    (other) => (other.createdRevision ?? 0) <= createdRevision && subnetsOverlap(subnet, other.subnet),
  )

/** Whether the network configuration (address families, prefix length, SubnetMin, SubnetMax) allows this subnet. */
export function subnetFitsNetworkConfig({ v4, v6 }: Subnet, { enableIpv4, ipv6, ...config }: NetworkConfig): boolean {
  if ((v4 !== undefined) !== enableIpv4 || (v6 === undefined) !== (ipv6 === undefined)) return false
  const fits4 =
    v4 === undefined ||
    (v4.length === config.subnetLength &&
      v4.ip >= toNet4(config.subnetMin, v4.length).ip &&
      v4.ip <= toNet4(config.subnetMax, v4.length).ip)
  const fits6 =
    v6 === undefined ||
    ipv6 === undefined ||
    (v6.length === ipv6.subnetLength &&
      v6.ip >= toNet6(ipv6.subnetMin, v6.length).ip &&
      v6.ip <= toNet6(ipv6.subnetMax, v6.length).ip)
  return fits4 && fits6
}

function uselessReason({ subnet }: Lease, owner: string, config: NetworkConfig): string {
  const found = `Found lease (${describeSubnet(subnet)}) for current IP (${owner})`
  return subnetFitsNetworkConfig(subnet, config)
    ? `${found} but it overlaps an older lease of another machine, deleting`
    : `${found} but not compatible with current config, deleting`
}

const describeOwner = ({ config, publicIp, publicIpv6 }: SubnetRequest): string =>
  config.enableIpv4 || publicIpv6 === undefined ? formatIp4(publicIp) : formatIp6(publicIpv6)

function describeRange({ enableIpv4, subnetMin, subnetMax, ipv6 }: NetworkConfig): string {
  const range4 = enableIpv4 ? [`${formatIp4(subnetMin)} ... ${formatIp4(subnetMax)}`] : []
  const range6 = ipv6 === undefined ? [] : [`${formatIp6(ipv6.subnetMin)} ... ${formatIp6(ipv6.subnetMax)}`]
  return [...range4, ...range6].join(' and ')
}
