/** Removes the overlay from a machine that leaves the network. Merely stopping flanneld removes nothing. */

import { isKvError } from '@cluster/kv'
import {
  commandText,
  type NetworkState,
  type OwnedDevice,
  type OwnershipRules,
  planOwnedObjectRemoval,
  routeProtocol,
} from '@cluster/net-state'
import { parseIp4 } from '@cluster/subnet'
import {
  createKeyspace,
  defaultNetworkPrefix,
  formatNet4,
  type Keyspace,
  net4Contains,
  networkRangeOptions,
  parseNet4,
  readStoredLease,
  releaseLease,
} from '@cluster/subnet/internal'
import { parseStoredConfig } from '../await-start.ts'
import { FlannelError } from '../errors.ts'
import { networkDeviceAlias } from '../kernel/device-alias.ts'
import type { FlannelDependencies } from '../options.ts'
import { parseSubnetFileNetwork } from '../previous-run.ts'

/** The result of `removeOverlay`: one line of text for each device, route or rule that it removed, and for each failure. */
export type CleanupReport = { readonly removed: readonly string[]; readonly failures: readonly string[] }

/** The options of `removeOverlay`: the network to remove from this machine, and whether its lease goes too. */
export type CleanupOptions = Pick<FlannelDependencies, 'kv' | 'prefix' | 'name' | 'kernel' | 'subnetFile'> & {
  /** Also delete the lease, so that the machine may get another subnet when it returns. Default false. */
  readonly releaseLease?: boolean | undefined
  /** `PublicIP` of this machine; needed to release the lease. */
  readonly publicIp?: string | undefined
}

/**
 * Removes one network's devices, addresses, routes, neighbours, FDB entries, filter rules and subnet file, and
 * optionally the lease. It learns the network from the store or from the subnet file. The service must be stopped.
 * @throws FlannelError `flannel/unknown-network` if neither names the network; KvError if the lease cannot be released
 *   (nothing is removed then); or an error of the kernel port
 */
export async function removeOverlay(options: CleanupOptions, signal?: AbortSignal): Promise<CleanupReport> {
  const { kernel, subnetFile } = options
  const keyspace = createKeyspace(options.prefix ?? defaultNetworkPrefix, options.name)
  const found = [
    parseSubnetFileNetwork((await subnetFile.read(signal)) ?? ''),
    await networkInStore(options, keyspace, signal),
  ]
  const networks = [...new Set(found.flatMap((network) => (network === undefined ? [] : [formatNet4(network)])))]
  if (networks.length === 0) {
    const hint = `write ${keyspace.config} again, or name the subnet file of the last run with --subnet-file`
    const message = 'neither the store nor the subnet file says which network this is'
    throw new FlannelError('flannel/unknown-network', message, { hint })
  }
  const released = options.releaseLease === true ? await releaseLeases(options, keyspace, signal) : []

  const bare: OwnershipRules = { devices: [], networks, routeProtocol, mark: networkDeviceAlias(keyspace) }
  const ownership: OwnershipRules = { ...bare, devices: ourDevices(await kernel.observe(bare, signal), bare) }
  const planned = planOwnedObjectRemoval(await kernel.observe(ownership, signal), ownership).commands.map(commandText)
  const filters: string[] = []
  for (const network of networks) {
    const { mode, lines } = await kernel.filter.observe(network, signal)
    if (lines.length > 0) filters.push(`${mode} rules of ${network}`)
  }
  const failures = await kernel.removeAll(ownership, signal)
  const failed = new Set(failures.map(({ command }) => commandText(command)))
  const hadFile = (await subnetFile.read(signal).catch(() => undefined)) !== undefined
  await subnetFile.remove()
  const removed = planned.filter((line) => !failed.has(line))
  return {
    removed: [...removed, ...filters, ...(hadFile ? ['subnet file'] : []), ...released],
    failures: failures.map(({ command, text }) => `${commandText(command)}: ${text}`),
  }
}

/** The overlay's vxlan devices: those with our alias, and the original flanneld's with an address in the network. */
function ourDevices({ links, addresses }: NetworkState, { mark, networks }: OwnershipRules): readonly OwnedDevice[] {
  const nets = networks.flatMap((network) => parseNet4(network) ?? [])
  const isInside = (address: string): boolean => {
    const net = parseNet4(address)
    return net !== undefined && nets.some((outer) => net4Contains(outer, net.ip))
  }
  const isOriginal = (name: string): boolean =>
    /^flannel\.\d+$/.test(name) && addresses.some(({ device, address }) => device === name && isInside(address))
  return links
    .filter(({ name, kind, alias }) => kind === 'vxlan' && (alias === mark || isOriginal(name)))
    .map(({ name }) => ({ name, kind: 'vxlan' }))
}

/** The network from the store's configuration; `undefined` if the store is unreachable or has none. */
async function networkInStore({ kv }: CleanupOptions, keyspace: Keyspace, signal?: AbortSignal) {
  try {
    const finding = parseStoredConfig((await kv.get(keyspace.config, signal))?.value)
    return finding.kind === 'config' ? finding.config.network : undefined
  } catch (error) {
    if (isKvError(error) && signal?.aborted !== true) return undefined
    throw error
  }
}

async function releaseLeases({ kv, publicIp }: CleanupOptions, keyspace: Keyspace, signal?: AbortSignal) {
  const ip = parseIp4(publicIp ?? '')
  if (ip === undefined) {
    const message = 'cannot release the lease without the public address of this machine'
    throw new FlannelError('flannel/bad-option', message, { hint: 'set it with --public-ip' })
  }
  const released: string[] = []
  for (const entry of (await kv.range(keyspace.subnets, signal, networkRangeOptions)).entries) {
    const reading = readStoredLease(keyspace.subnets, entry)
    if (reading?.kind !== 'lease' || reading.lease.attributes.publicIp !== ip) continue
    if ((await releaseLease(kv, entry, signal)).ok) released.push(`lease ${entry.key}`)
  }
  return released
}
