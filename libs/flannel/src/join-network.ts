/**
 * The steps before a machine requests a subnet: read the configuration, find the external interface, check for
 * overlapping routes, and create the device whose MAC address goes into the lease.
 */
import { adoptedRoutes, type Kernel, type NetworkState, routeProtocol } from '@cluster/linux-net/state'
import type { Clock } from '@cluster/prelude'
import { formatNet4, type Subnet } from '@cluster/subnet'
import { awaitConfig, awaitExternal } from './await-start.ts'
import { createBackend } from './backends/create-backend.ts'
import { FlannelError } from './errors.ts'
import type { FlannelEvents } from './events.ts'
import type { ExternalInterface } from './external.ts'
import type { FlannelPhase } from './inspect/status.ts'
import { isMacClaimed, prepareDevice } from './kernel/prepare-device.ts'
import { unblockStoreRoutes } from './kernel/unblock-store-routes.ts'
import { deviceAliasOf, type Keyspace } from './leases/keyspace.ts'
import { formerDevicesIn, type Membership, ownershipOf } from './membership.ts'
import { networkProblem } from './peers/evaluate-lease.ts'
import { followsOriginal, type PreviousRun, readPreviousRun } from './previous-run.ts'
import type { SubnetFile } from './subnet-file.ts'

export type Joined = {
  readonly membership: Membership
  readonly external: ExternalInterface
  /** The subnet of the last run. */
  readonly previous: Subnet | undefined
  /** The raw configuration from the store. */
  readonly configText: string | undefined
}

/** The maximum age of the observed kernel state. After a longer wait for the configuration it is observed again. */
const freshMs = 1000

/**
 * Waits for configuration and link, and prepares the machine.
 *
 * @returns `undefined` on the signal
 * @throws FlannelError `flannel/unusable-backend`, `flannel/network-overlaps`, and what `awaitExternal` and `prepareDevice`
 *   throw
 */
export async function joinNetwork(
  basis: Pick<Membership, 'options' | 'settings' | 'keyspace' | 'view' | 'events'>,
  onPhase: (phase: FlannelPhase) => void,
  signal: AbortSignal,
): Promise<Joined | undefined> {
  const { options, settings, keyspace, view, events } = basis
  const { kernel, findExternal, subnetFile, clock, random, storeAddresses = () => [] } = options
  onPhase('waiting-for-store')
  const forgetFirst = view.onChange(() => {
    onPhase('waiting-for-config')
    forgetFirst()
  })
  // Inspect the interface, the kernel and the packet filter while the store is read; they are independent.
  const looking = observeKernel(kernel, keyspace, clock, signal)
  looking.catch(() => undefined)
  kernel.filter.mode(signal).catch(() => undefined)
  const deadlineMs = settings.externalDeadlineMs
  const lookingForExternal = awaitExternal({ findExternal, deadlineMs, clock, random, events }, signal)
  const readingPrevious = readPrevious(subnetFile, events, signal)
  lookingForExternal.catch(() => undefined)
  void unblockStoreRoutes({ kernel, view, storeAddresses, clock, events }, signal)
  const config = await Promise.race([awaitConfig(view, keyspace, events, signal), failureOf(lookingForExternal)])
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
  const unusable = backend.problemWith(external)
  if (unusable !== undefined) {
    throw new FlannelError('flannel/unusable-backend', unusable.message, { hint: unusable.hint })
  }
  const previous = await readingPrevious
  const former = previous.network === undefined ? network : formatNet4(previous.network)
  const formerNetworks = former === network ? [] : [former]
  const newcomer = { ...basis, config, backend, formerNetworks, formerDevices: [], takesOver: false }
  const ownership = ownershipOf(newcomer, external, undefined)
  const looked = await looking
  const isFresh = clock.monotonicMs() - looked.atMs <= freshMs
  const { state } = isFresh ? looked : await observeKernel(kernel, keyspace, clock, signal)
  const formerDevices = formerDevicesIn(state, keyspace, backend)
  const devices = new Set([...ownership.devices.map((device) => device.name), ...formerDevices])
  const problem = networkProblem(state, { network: config.network, external, devices }, storeAddresses())
  if (problem !== undefined) throw new FlannelError('flannel/network-overlaps', problem.message, { hint: problem.hint })
  const isClaimed = (mac: string): boolean => isMacClaimed(mac, external.publicIp, view.book, backend)
  const mac = await prepareDevice({ kernel, backend, external, state, ownership, random, isClaimed }, signal)
  const takesOver = await followsOriginal({ kernel, previous, state, keyspace, network }, signal)
  const membership: Membership = { ...newcomer, formerDevices, mac, takesOver }
  for (const { destination, gateway, device } of adoptedRoutes(state, ownershipOf(membership, external, undefined)))
    events.routeAdopted({ route: `${destination} via ${gateway} dev ${device}` })
  return { membership, external, previous: previous.subnet, configText }
}

/** Observes links, addresses and routes. The overlay device's neighbours and FDB entries are read later. */
async function observeKernel(
  kernel: Kernel,
  keyspace: Keyspace,
  clock: Clock,
  signal: AbortSignal,
): Promise<{ readonly state: NetworkState; readonly atMs: number }> {
  const atMs = clock.monotonicMs()
  const ownership = { devices: [], networks: [], routeProtocol, mark: deviceAliasOf(keyspace) }
  return { atMs, state: await kernel.observe(ownership, signal) }
}

/** The subnet and the network of the last run; nothing when its file cannot be read. */
async function readPrevious(file: SubnetFile, events: FlannelEvents, signal: AbortSignal): Promise<PreviousRun> {
  try {
    return await readPreviousRun(file, signal)
  } catch (error) {
    if (!signal.aborted) events.subnetFileUnreadable(error)
    return {}
  }
}

/** Rejects when the promise does; never resolves. */
const failureOf = (promise: Promise<unknown>): Promise<never> =>
  new Promise((_, reject) => {
    promise.catch(reject)
  })
