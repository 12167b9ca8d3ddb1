/** Reads the previous run's subnet and network from the subnet file. */

import type { NetworkState } from '@cluster/net-state'
import { routeProtocol } from '@cluster/net-state'
import type { Net4, Subnet } from '@cluster/subnet'
import { formatNet4, parseEnvFile, parseNet4, parsePreviousSubnet } from '@cluster/subnet/internal'
import { FlannelError } from './errors.ts'
import { networkDeviceAlias } from './kernel/device-alias.ts'
import type { OverlayDeps } from './membership.ts'
import type { SubnetFile } from './subnet-file.ts'

export type PreviousSubnetEnv = { readonly subnet?: Subnet | undefined; readonly network?: Net4 | undefined }

/**
 * The subnet and the network of the last run; neither when there is no file.
 *
 * @throws FlannelError `flannel/subnet-file`; any error of `file.read`
 */
export async function readPreviousSubnetEnv(file: SubnetFile, signal: AbortSignal): Promise<PreviousSubnetEnv> {
  const text = await file.read(signal)
  if (text === undefined) return {}
  const subnet = parsePreviousSubnet(text)
  if (!subnet.ok) throw new FlannelError('flannel/subnet-file', subnet.error.message, { hint: subnet.error.hint })
  return { subnet: subnet.value, network: parseSubnetFileNetwork(text) }
}

/** The `FLANNEL_NETWORK` of a subnet file, if it is valid. */
export const parseSubnetFileNetwork = (text: string): Net4 | undefined =>
  parseNet4(parseEnvFile(text).get('FLANNEL_NETWORK') ?? '')

/** The network of the last run, if it is not the current one. */
export const previousNetworkCidrs = ({ network: former }: PreviousSubnetEnv, network: string): readonly string[] =>
  former === undefined || formatNet4(former) === network ? [] : [formatNet4(former)]

type Start = Pick<OverlayDeps, 'kernel' | 'keyspace'> & {
  readonly previous: PreviousSubnetEnv
  readonly network: string
}

/**
 * Whether the original flanneld ran here last, so that its routes must be adopted. True only if a subnet file exists
 * but none of our routes, devices or filter rules do. The test is strict, because its routes look like manual ones.
 */
export async function shouldAdoptUpstreamRoutes(
  start: Start,
  state: NetworkState,
  signal: AbortSignal,
): Promise<boolean> {
  const { kernel, keyspace, previous, network } = start
  if (previous.subnet === undefined) return false
  if (state.routes.some(({ protocol }) => protocol === routeProtocol)) return false
  if (state.links.some(({ alias }) => alias === networkDeviceAlias(keyspace))) return false
  const networks = [network, ...previousNetworkCidrs(previous, network)]
  try {
    for (const one of networks) if ((await kernel.filter.observe(one, signal)).lines.length > 0) return false
    return true
  } catch {
    // If the firewall rules cannot be read, be safe and do not take over any existing routes.
    return false
  }
}
