/**
 * The machine that owns a lease. A store that authenticates machines records it in the field `MachineID` of the value,
 * which flannel ignores like every unknown field.
 */
import { isJsonObject } from '@cluster/go-text'
import { parseJson } from './json-text.ts'
import { encodeLeaseAttributes, type LeaseAttributes, parseSubnetKey, subnetKey } from './lease.ts'
import { parseNetworkConfig } from './network-config.ts'

/** The ID of the machine that owns a lease with this value; `undefined` if the value names none. */
export function readLeaseOwner(value: string): string | undefined {
  const lease = parseJson(value)
  if (!isJsonObject(lease)) return undefined
  const { MachineID: owner } = lease
  return typeof owner === 'string' ? owner : undefined
}

/** Encodes the value of a lease that belongs to this machine. */
export const encodeOwnedLease = (attributes: LeaseAttributes, machine: string): string =>
  `${encodeLeaseAttributes(attributes).slice(0, -1)},"MachineID":${JSON.stringify(machine)}}`

/** The reason with which such a store refuses a write to the lease of another machine. */
export const foreignLeaseMessage = 'the lease belongs to another machine'

/**
 * Whether a machine may create a lease with this key (without its path): the canonical name of a subnet that is no larger
 * than those of the network. Any size is accepted while the network has no valid configuration.
 */
export function isLeasableSubnetKey(key: string, configText: string): boolean {
  const subnet = parseSubnetKey(key)
  if (subnet === undefined || subnetKey(subnet) !== key) return false
  const parsed = parseNetworkConfig(configText)
  if (!parsed.ok) return true
  const { subnetLength, ipv6 } = parsed.value.config
  return (subnet.v4?.length ?? 32) >= subnetLength && (subnet.v6?.length ?? 128) >= (ipv6?.subnetLength ?? 0)
}
