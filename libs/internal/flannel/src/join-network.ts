/**
 * The steps before a machine requests a subnet: read the configuration, find the external interface, check for
 * overlapping routes, and create the device whose MAC address goes into the lease.
 */

import { adoptedRoutes, routeProtocol } from '@cluster/net-state'
import type { Subnet } from '@cluster/subnet'
import { formatNet4 } from '@cluster/subnet/internal'
import { awaitExternalInterface, awaitNetworkConfig } from './await-start.ts'
import { createBackend } from './backends/create-backend.ts'
import { throwIfProblem } from './errors.ts'
import type { ExternalInterface } from './external.ts'
import type { FlannelPhase } from './inspect/status.ts'
import { networkDeviceAlias } from './kernel/device-alias.ts'
import { prepareVxlanDevice } from './kernel/prepare-device.ts'
import { removeRoutesBlockingEtcd } from './kernel/unblock-store-routes.ts'
import {
  findStaleVxlanDevices,
  type JoinedNetworkContext,
  kernelObjectOwnership,
  type OverlayDeps,
} from './membership.ts'
import { findNetworkOverlap } from './peers/evaluate-lease.ts'
import {
  type PreviousSubnetEnv,
  previousNetworkCidrs,
  readPreviousSubnetEnv,
  shouldAdoptUpstreamRoutes,
} from './previous-run.ts'

export type JoinNetworkResult = {
  readonly membership: JoinedNetworkContext
  readonly external: ExternalInterface
  /** The subnet of the last run. */
  readonly previous: Subnet | undefined
  /** The raw configuration from the store. */
  readonly configText: string | undefined
}

/** The kernel state read at the start is read again if the wait for the configuration took longer than this. */
const freshMs = 1000

/**
 * Waits for the network configuration and the external interface, then prepares the machine to request a subnet.
 *
 * @returns `undefined` on abort
 * @throws FlannelError `flannel/unusable-backend`, `flannel/network-overlaps`, and the errors of
 *   `awaitExternalInterface` and `prepareVxlanDevice`
 */
export async function joinNetwork(
  context: OverlayDeps,
  onPhase: (phase: FlannelPhase) => void,
  signal: AbortSignal,
): Promise<JoinNetworkResult | undefined> {
  const { kernel, keyspace, view, events, clock, storeAddresses = () => [] } = context
  onPhase('waiting-for-store')
  const forgetFirst = view.changes.add(() => {
    onPhase('waiting-for-config')
    forgetFirst()
  })
  // Inspect the interface, the kernel and the packet filter while the store is read; they are independent.
  const looking = observeKernel(context, signal)
  looking.catch(() => undefined)
  kernel.filter.mode(signal).catch(() => undefined)
  const lookingForExternal = awaitExternalInterface(context, signal)
  const readingPrevious = readPreviousSubnetEnv(context.subnetFile, signal).catch(
    (error: unknown): PreviousSubnetEnv => {
      if (!signal.aborted) events.subnetFileUnreadable(error)
      return {}
    },
  )
  void removeRoutesBlockingEtcd(context, signal)
  // If the search for the external interface times out, fail at once instead of waiting on for the configuration.
  const waitingForConfig = awaitNetworkConfig(context, signal)
  const config = await Promise.race([waitingForConfig, lookingForExternal.then(() => waitingForConfig)])
  forgetFirst()
  if (config === undefined) return undefined
  const configText = view.configText()
  const backend = createBackend(config)
  const network = formatNet4(config.network)
  events.configFound({
    network,
    subnetLength: config.subnetLength,
    subnetMin: formatNet4({ ip: config.subnetMin, length: config.subnetLength }),
    subnetMax: formatNet4({ ip: config.subnetMax, length: config.subnetLength }),
    backend: config.backendType,
  })

  onPhase('waiting-for-interface')
  const external = await lookingForExternal
  if (external === undefined) return undefined
  events.externalFound(external)
  throwIfProblem('flannel/unusable-backend', backend.problemWith?.(external))
  const previous = await readingPrevious
  const formerNetworks = previousNetworkCidrs(previous, network)
  const newcomer = { ...context, config, backend, formerNetworks, formerDevices: [], takesOver: false }
  const ownership = kernelObjectOwnership(newcomer, external)
  const looked = await looking
  const isFresh = clock.monotonicMs() - looked.atMs <= freshMs
  const { state } = isFresh ? looked : await observeKernel(context, signal)
  const formerDevices = findStaleVxlanDevices(state, keyspace, backend)
  const devices = new Set([...ownership.devices.map((device) => device.name), ...formerDevices])
  const problem = findNetworkOverlap(state, { network: config.network, external, devices }, storeAddresses())
  throwIfProblem('flannel/network-overlaps', problem)
  const mac = await prepareVxlanDevice(newcomer, external, state, signal)
  const takesOver = await shouldAdoptUpstreamRoutes({ ...context, previous, network }, state, signal)
  const membership: JoinedNetworkContext = { ...newcomer, formerDevices, mac, takesOver }
  for (const { destination, gateway, device } of adoptedRoutes(state, kernelObjectOwnership(membership, external)))
    events.routeAdopted(`${destination} via ${gateway} dev ${device}`)
  return { membership, external, previous: previous.subnet, configText }
}

/** Observes links, addresses and routes. The overlay device's neighbours and FDB entries are read later. */
async function observeKernel({ kernel, keyspace, clock }: OverlayDeps, signal: AbortSignal) {
  const atMs = clock.monotonicMs()
  const ownership = { devices: [], networks: [], routeProtocol, mark: networkDeviceAlias(keyspace) }
  return { atMs, state: await kernel.observe(ownership, signal) }
}
