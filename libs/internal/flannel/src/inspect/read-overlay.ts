/** Reads the overlay of this machine from the store and the kernel, for commands that run without a daemon. */

import { isJsonObject } from '@cluster/go-text'
import type { JsonValue } from '@cluster/prelude'
import type { Net4 } from '@cluster/subnet'
import { formatIp4, formatNet4 } from '@cluster/subnet/internal'
import { validateExternalInterface } from '../await-start.ts'
import { createBackend } from '../backends/create-backend.ts'
import { FlannelError } from '../errors.ts'
import type { ExternalInterface } from '../external.ts'
import { desiredFilter } from '../kernel/desired-filter.ts'
import { findStaleVxlanDevices, kernelObjectOwnership } from '../membership.ts'
import { evaluateLease, extractLocalTopology, type LeaseCheckContext } from '../peers/evaluate-lease.ts'
import { resolveLeaseConflicts } from '../peers/resolve-conflicts.ts'
import { previousNetworkCidrs, shouldAdoptUpstreamRoutes } from '../previous-run.ts'
import { resolveFlannelConfig } from '../settings.ts'
import type { OverlaySnapshot } from './overlay.ts'
import {
  findOwnLease,
  type ReadOverlayOptions,
  readNetworkFromStore,
  requireConfig,
  type StoredNetworkSnapshot,
} from './read-network.ts'

/**
 * Reads the overlay for `planKernelChanges` and `checkPeer`. Changes nothing.
 * @throws FlannelError `flannel/not-running` without a configuration or a lease, `flannel/unknown-backend`; KvError; or
 *   an error of `findExternal` or the kernel port
 */
export async function readOverlay(options: ReadOverlayOptions, signal: AbortSignal): Promise<OverlaySnapshot> {
  const [reading, found] = await Promise.all([readNetworkFromStore(options, signal), options.findExternal(signal)])
  const external = validateExternalInterface(found)
  // Report a missing configuration before a missing lease.
  requireConfig(reading)
  const local = findOwnLease(reading, external)
  if (local !== undefined) return observeOverlay(options, reading, local, signal)
  throw new FlannelError('flannel/not-running', `no lease belongs to ${external.publicIp}`, {
    hint: 'start flanneld on this machine, or name its public address with --public-ip',
  })
}

/** This machine's external interface and its actual or proposed subnet. */
export type LocalSubnet = {
  readonly external: ExternalInterface
  readonly own: Net4
  readonly ownKey: string
  /** The `BackendData` of its lease; absent if it has no lease yet. */
  readonly data?: JsonValue | undefined
}

/**
 * Observes the kernel and builds the `OverlaySnapshot` for the given local subnet.
 * @throws as `readOverlay`
 */
export async function observeOverlay(
  { kernel, config: given, storeAddresses }: Pick<ReadOverlayOptions, 'kernel' | 'config' | 'storeAddresses'>,
  reading: StoredNetworkSnapshot,
  { external, own, ownKey, data }: LocalSubnet,
  signal: AbortSignal,
): Promise<OverlaySnapshot> {
  const { keyspace, leaseCache, previous } = reading
  const settings = resolveFlannelConfig(given)
  const config = requireConfig(reading)
  const backend = createBackend(config)
  const { network } = config
  const networkText = formatNet4(network)
  const formerNetworks = previousNetworkCidrs(previous, networkText)
  const basis = { config, backend, keyspace, formerNetworks, formerDevices: [], takesOver: false }
  const observed = await kernel.observe(kernelObjectOwnership(basis, external), signal)
  const hasOwnAddress = (name: string): boolean =>
    observed.addresses.some(({ device, address }) => device === name && address.startsWith(`${formatIp4(own.ip)}/`))
  const tun = observed.links.find(({ name, kind }) => kind === 'tun' && hasOwnAddress(name))
  const takesOver = await shouldAdoptUpstreamRoutes(
    { kernel, keyspace, previous, network: networkText },
    observed,
    signal,
  )
  const tunDevice = backend.udpPort === undefined ? undefined : tun?.name
  const formerDevices = findStaleVxlanDevices(observed, keyspace, backend)
  const ownership = kernelObjectOwnership({ ...basis, formerDevices, takesOver }, external, tunDevice)
  const filter = await kernel.filter.observe(networkText, signal)

  const devices = new Set(ownership.devices.map(({ name }) => name))
  const device = backend.device ?? tunDevice
  const published = isJsonObject(data) ? data['VtepMAC'] : undefined
  const existing = observed.links.find(({ name, kind }) => name === device && kind === 'vxlan')?.mac
  const mac = typeof published === 'string' ? published.toLowerCase() : existing
  const local: LeaseCheckContext = { backend, network, ownKey, own, external, device, mac, devices }
  const topology = extractLocalTopology(observed, local, storeAddresses?.() ?? [])
  const evaluated = [...leaseCache.leases.values()].flatMap((lease) => evaluateLease(lease, local, topology) ?? [])
  const decisions = resolveLeaseConflicts(evaluated)
  const wanted = desiredFilter(local, decisions, settings)
  return { local, decisions, ownership, observed, filter: { wanted, observed: filter } }
}
