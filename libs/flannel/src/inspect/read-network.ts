/** Reads one network for a command: from the store, and from the subnet file of the last run. */

import type { KvEntry } from '@cluster/kv'
import { systemClock } from '@cluster/prelude/system'
import { defaultNetworkPrefix, type NetworkConfig, parseIp4 } from '@cluster/subnet'
import { type ConfigResult, readConfig } from '../await-start.ts'
import { FlannelError } from '../errors.ts'
import { createKeyspace, type Keyspace } from '../leases/keyspace.ts'
import { createLeaseCache, type KnownLease, type LeaseCache } from '../leases/known-lease.ts'
import type { FlannelOptions } from '../options.ts'
import { type PreviousRun, readPreviousRun } from '../previous-run.ts'

/**
 * Options of the commands that read the store and the kernel without a daemon. Without `subnetFile` they assume no
 * previous run.
 */
export type ReadOverlayOptions = Pick<
  FlannelOptions,
  'kv' | 'prefix' | 'name' | 'kernel' | 'findExternal' | 'config' | 'clock' | 'storeAddresses' | 'subnetFile'
>

/** One network's keys at one revision, and the previous run's subnet file. */
export type NetworkReading = {
  readonly keyspace: Keyspace
  readonly entries: readonly KvEntry[]
  readonly book: LeaseCache
  readonly finding: ConfigResult
  readonly previous: PreviousRun
  readonly atMs: number
}

/** @throws KvError when the store does not answer; FlannelError `flannel/subnet-file` */
export async function readNetwork(options: ReadOverlayOptions, signal: AbortSignal): Promise<NetworkReading> {
  const keyspace = createKeyspace(options.prefix ?? defaultNetworkPrefix, options.name)
  const { subnetFile } = options
  const [{ entries }, previous] = await Promise.all([
    options.kv.range(keyspace.root, signal),
    subnetFile === undefined ? {} : readPreviousRun(subnetFile, signal),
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
