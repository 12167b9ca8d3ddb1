/** Reads the previous run's subnet and network from the subnet file. */
import { type Kernel, type NetworkState, routeProtocol } from '@cluster/linux-net/state'
import { formatNet4, type Net4, parseNet4, parseVariables, previousSubnet, type Subnet } from '@cluster/subnet'
import { FlannelError } from './errors.ts'
import { deviceAliasOf, type Keyspace } from './leases/keyspace.ts'
import type { SubnetFile } from './subnet-file.ts'

export type PreviousRun = { readonly subnet?: Subnet | undefined; readonly network?: Net4 | undefined }

/**
 * The subnet and the network of the last run; neither when there is no file.
 *
 * @throws FlannelError `flannel/subnet-file`; what the file's port throws
 */
export async function readPreviousRun(file: SubnetFile, signal: AbortSignal): Promise<PreviousRun> {
  const text = await file.read(signal)
  if (text === undefined) return {}
  const subnet = previousSubnet(text)
  if (!subnet.ok) throw new FlannelError('flannel/subnet-file', subnet.error.message, { hint: subnet.error.hint })
  const network = parseNet4(parseVariables(text).get('FLANNEL_NETWORK') ?? '')
  return {
    subnet: subnet.value,
    network,
  }
}

/**
 * Whether the original flanneld ran here last, so that its routes must be adopted. True only if a subnet file exists
 * and none of our routes, devices or filter rules do, because its routes look like an administrator's.
 */
export async function followsOriginal(
  {
    kernel,
    previous,
    state,
    keyspace,
    network,
  }: {
    readonly kernel: Pick<Kernel, 'filter'>
    readonly previous: PreviousRun
    readonly state: NetworkState
    readonly keyspace: Keyspace
    readonly network: string
  },
  signal: AbortSignal,
): Promise<boolean> {
  if (previous.subnet === undefined) return false
  if (state.routes.some(({ protocol }) => protocol === routeProtocol)) return false
  if (state.links.some(({ alias }) => alias === deviceAliasOf(keyspace))) return false
  const networks = new Set([network, ...(previous.network === undefined ? [] : [formatNet4(previous.network)])])
  try {
    for (const one of networks) if ((await kernel.filter.observe(one, signal)).lines.length > 0) return false
    return true
  } catch {
    // If the rules cannot be read, be safe and adopt nothing.
    return false
  }
}
