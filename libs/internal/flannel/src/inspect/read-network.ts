/** Reads one network for a command: from the store, and from the subnet file of the last run. */

import { systemClock } from '@cluster/prelude'
import { type NetworkConfig, parseIp4 } from '@cluster/subnet'
import { createKeyspace, defaultNetworkPrefix, networkRangeOptions } from '@cluster/subnet/internal'
import { parseStoredConfig } from '../await-start.ts'
import { FlannelError } from '../errors.ts'
import type { ExternalInterface } from '../external.ts'
import { createLeaseCache } from '../leases/lease-cache.ts'
import type { FlannelOptions } from '../options.ts'
import { readPreviousSubnetEnv } from '../previous-run.ts'
import { createMemorySubnetFile } from '../subnet-file.ts'

/**
 * Options of the commands that read the store and the kernel without a daemon. Without `subnetFile` they assume no
 * previous run.
 */
export type ReadOverlayOptions = Pick<
  FlannelOptions,
  'kv' | 'prefix' | 'name' | 'kernel' | 'findExternal' | 'config' | 'clock' | 'storeAddresses' | 'subnetFile'
>

/** One network's keys at one revision, and the previous run's subnet file. */
export type StoredNetworkSnapshot = Awaited<ReturnType<typeof readNetworkFromStore>>

/** @throws KvError when the store does not answer; FlannelError `flannel/subnet-file` */
export async function readNetworkFromStore(options: ReadOverlayOptions, signal: AbortSignal) {
  const keyspace = createKeyspace(options.prefix ?? defaultNetworkPrefix, options.name)
  const { subnetFile = createMemorySubnetFile() } = options
  const [{ entries }, previous] = await Promise.all([
    options.kv.range(keyspace.root, signal, networkRangeOptions),
    readPreviousSubnetEnv(subnetFile, signal),
  ])
  const atMs = (options.clock ?? systemClock).monotonicMs()
  const leaseCache = createLeaseCache(keyspace.subnets)
  leaseCache.read(new Map(entries.map((entry) => [entry.key, entry])), atMs)
  const finding = parseStoredConfig(entries.find(({ key }) => key === keyspace.config)?.value)
  return { keyspace, entries, leaseCache, finding, previous, atMs }
}

/** The network configuration. @throws FlannelError `flannel/not-running` if there is none */
export function requireConfig({ finding, keyspace }: StoredNetworkSnapshot): NetworkConfig {
  if (finding.kind === 'config') return finding.config
  throw new FlannelError('flannel/not-running', `there is no network configuration: ${finding.problem}`, {
    hint: `write ${keyspace.config}`,
  })
}

/** The lease of the machine with this external interface; `undefined` if it has none, or one without an IPv4 subnet. */
export function findOwnLease({ leaseCache }: StoredNetworkSnapshot, external: ExternalInterface) {
  const publicIp = parseIp4(external.publicIp)
  const lease = [...leaseCache.leases.values()].find(({ attributes }) => attributes.publicIp === publicIp)
  const own = lease?.subnet.v4
  return lease && own && { lease, external, own, ownKey: lease.key, data: lease.attributes.backendData }
}
