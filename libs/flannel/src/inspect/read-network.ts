/** Reads one network for a command: from the store, and from the subnet file of the last run. */

import { systemClock } from '@cluster/prelude/system'
import { defaultNetworkPrefix, type NetworkConfig, parseIp4 } from '@cluster/subnet'
import { readConfig } from '../await-start.ts'
import { FlannelError } from '../errors.ts'
import { createKeyspace } from '../leases/keyspace.ts'
import { createLeaseCache, type KnownLease } from '../leases/known-lease.ts'
import type { FlannelOptions } from '../options.ts'
import { readPreviousRun } from '../previous-run.ts'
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
export type NetworkReading = Awaited<ReturnType<typeof readNetwork>>

/** @throws KvError when the store does not answer; FlannelError `flannel/subnet-file` */
export async function readNetwork(options: ReadOverlayOptions, signal: AbortSignal) {
  const keyspace = createKeyspace(options.prefix ?? defaultNetworkPrefix, options.name)
  const { subnetFile = createMemorySubnetFile() } = options
  const [{ entries }, previous] = await Promise.all([
    options.kv.range(keyspace.root, signal),
    readPreviousRun(subnetFile, signal),
  ])
  const atMs = (options.clock ?? systemClock).monotonicMs()
  const book = createLeaseCache(keyspace.subnets)
  book.read(new Map(entries.map((entry) => [entry.key, entry])), atMs)
  const finding = readConfig(entries.find(({ key }) => key === keyspace.config)?.value)
  return { keyspace, entries, book, finding, previous, atMs }
}

/** The network configuration. @throws FlannelError `flannel/not-running` if there is none */
export function configIn({ finding, keyspace }: NetworkReading): NetworkConfig {
  if (finding.kind === 'config') return finding.config
  throw new FlannelError('flannel/not-running', `there is no network configuration: ${finding.problem}`, {
    hint: `write ${keyspace.config}`,
  })
}

/** The lease of the machine with this public address. */
export function leaseOf({ book }: NetworkReading, publicIpText: string): KnownLease | undefined {
  const publicIp = parseIp4(publicIpText)
  return [...book.leases.values()].find(({ attributes }) => attributes.publicIp === publicIp)
}
