/**
 * Removes the overlay from a machine that leaves the network. Stopping the service removes nothing, so that packets
 * still flow.
 */

import { isKvError } from '@cluster/kv'
import {
  commandText,
  type NetworkState,
  type OwnedDevice,
  type Ownership,
  removal,
  routeProtocol,
} from '@cluster/linux-net/state'
import {
  contains4,
  defaultNetworkPrefix,
  formatNet4,
  type Net4,
  parseIp4,
  parseNet4,
  parseVariables,
} from '@cluster/subnet'
import { readConfig } from '../await-start.ts'
import { FlannelError } from '../errors.ts'
import { createKeyspace, deviceAliasOf, type Keyspace } from '../leases/keyspace.ts'
import { releaseLease } from '../leases/release-lease.ts'
import { readStoredLease } from '../leases/stored-lease.ts'
import type { FlannelPorts } from '../options.ts'

/** One line for each object that was removed, and for each failure. */
export type CleanupReport = { readonly removed: readonly string[]; readonly failures: readonly string[] }

export type CleanupOptions = Pick<FlannelPorts, 'kv' | 'prefix' | 'name' | 'kernel' | 'subnetFile'> & {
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
export async function cleanup(options: CleanupOptions, signal?: AbortSignal): Promise<CleanupReport> {
  const { kernel, subnetFile } = options
  const keyspace = createKeyspace(options.prefix ?? defaultNetworkPrefix, options.name)
  const networks = [
    ...new Set([await networkInFile(options, signal), await networkInStore(options, keyspace, signal)]),
  ].filter((network) => network !== undefined)
  if (networks.length === 0) {
    throw new FlannelError(
      'flannel/unknown-network',
      'neither the store nor the subnet file says which network this is',
      {
        hint: `write ${keyspace.config} again, or name the subnet file of the last run with --subnet-file`,
      },
    )
  }
  const released = options.releaseLease === true ? await releaseLeases(options, keyspace, signal) : []

  const bare: Ownership = { devices: [], networks, routeProtocol, mark: deviceAliasOf(keyspace) }
  const ownership: Ownership = { ...bare, devices: ourDevices(await kernel.observe(bare, signal), bare) }
  const planned = removal(await kernel.observe(ownership, signal), ownership).commands.map(commandText)
  const filters: string[] = []
  for (const network of networks) {
    const { mode, lines } = await kernel.filter.observe(network, signal)
    if (lines.length > 0) filters.push(`${mode} rules of ${network}`)
  }
  const failures = await kernel.removeAll(ownership, signal)
  const failed = new Set(failures.map(({ command }) => commandText(command)))
  const hadFile = (await subnetFile.read(signal).catch(() => undefined)) !== undefined
  await subnetFile.remove()
  return {
    removed: [
      ...planned.filter((line) => !failed.has(line)),
      ...filters,
      ...(hadFile ? ['subnet file'] : []),
      ...released,
    ],
    failures: failures.map(({ command, text }) => `${commandText(command)}: ${text}`),
  }
}

/**
 * The overlay's vxlan devices: those with our alias, and those of the original flanneld that have an address in the
 * network.
 */
function ourDevices({ links, addresses }: NetworkState, { mark, networks }: Ownership): readonly OwnedDevice[] {
  const nets = networks.flatMap((network) => parseNet4(network) ?? [])
  const isInside = (address: string): boolean => {
    const net = parseNet4(address)
    return net !== undefined && nets.some((outer) => contains4(outer, net.ip))
  }
  return links
    .filter(({ name, kind, alias }) => {
      if (kind !== 'vxlan') return false
      if (alias === mark) return true
      return (
        /^flannel\.\d+$/.test(name) && addresses.some(({ device, address }) => device === name && isInside(address))
      )
    })
    .map(({ name }) => ({ name, kind: 'vxlan' }))
}

async function networkInFile(
  { subnetFile }: CleanupOptions,
  signal: AbortSignal | undefined,
): Promise<string | undefined> {
  const text = await subnetFile.read(signal)
  if (text === undefined) return undefined
  const network: Net4 | undefined = parseNet4(parseVariables(text).get('FLANNEL_NETWORK') ?? '')
  return network === undefined ? undefined : formatNet4(network)
}

/** The network from the store's configuration; `undefined` if the store is unreachable or has none. */
async function networkInStore(
  { kv }: CleanupOptions,
  keyspace: Keyspace,
  signal: AbortSignal | undefined,
): Promise<string | undefined> {
  try {
    const finding = readConfig((await kv.get(keyspace.config, signal))?.value)
    return finding.kind === 'config' ? formatNet4(finding.config.network) : undefined
  } catch (error) {
    if (isKvError(error) && signal?.aborted !== true) return undefined
    throw error
  }
}

async function releaseLeases(
  { kv, publicIp }: CleanupOptions,
  keyspace: Keyspace,
  signal: AbortSignal | undefined,
): Promise<readonly string[]> {
  const ip = parseIp4(publicIp ?? '')
  if (ip === undefined) {
    throw new FlannelError(
      'flannel/bad-option',
      'cannot release the lease without the public address of this machine',
      {
        hint: 'set it with --public-ip',
      },
    )
  }
  const released: string[] = []
  for (const entry of (await kv.range(keyspace.subnets, signal)).entries) {
    const { key, value, revision } = entry
    const reading = readStoredLease(keyspace.subnets, entry)
    if (reading?.kind !== 'lease' || reading.lease.attributes.publicIp !== ip) continue
    if ((await releaseLease(kv, { key, value, revision }, signal)).ok) released.push(`lease ${key}`)
  }
  return released
}
