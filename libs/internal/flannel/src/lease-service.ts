/**
 * The loops that run while the machine has a lease: kernel reconciliation, lease renewal, filter rules and the external
 * interface. They end on abort or when the lease is lost.
 */

import type { OwnershipRules } from '@cluster/net-state'
import { createHandle, createTrigger } from '@cluster/prelude'
import type { HeldLease } from '@cluster/subnet/internal'
import { openUdpTunnelSupervisor } from './backends/udp-tunnel-supervisor.ts'
import { FlannelError, throwIfProblem } from './errors.ts'
import type { ExternalInterface } from './external.ts'
import { createInterfaceTracker } from './interface-tracker.ts'
import { desiredFilter } from './kernel/desired-filter.ts'
import { createFirewallReconciler } from './kernel/filter-reconciler.ts'
import { createKernelReconciler, type KernelReconciler } from './kernel/kernel-reconciler.ts'
import { createOwnLeaseRenewer } from './leases/own-lease.ts'
import { buildLeaseAttributes, type JoinedNetworkContext, kernelObjectOwnership } from './membership.ts'
import { extractLocalTopology, findNetworkOverlap, type LeaseCheckContext } from './peers/evaluate-lease.ts'
import { createPeerCache } from './peers/peer-cache.ts'
import { createSubnetFileWriter } from './write-subnet-file.ts'

export type LeaseService = Awaited<ReturnType<typeof createLeaseService>>

/** Creates the loops for one lease, and opens the udp tunnel if there is one. `runLeaseService` starts the loops. */
export async function createLeaseService(
  membership: JoinedNetworkContext,
  lease: HeldLease,
  firstExternal: ExternalInterface,
) {
  const { kernel, settings, keyspace, view, events, backend, mac, storeAddresses = () => [] } = membership
  const { network } = membership.config
  const own = lease.subnet.v4 ?? network
  const ownKey = lease.key.slice(keyspace.subnets.length + 1)
  const progress = { isReady: false, isFilterSynced: false, takesOver: membership.takesOver }
  const peers = createPeerCache({ network, backend }, events)
  const link = createInterfaceTracker({
    ...membership,
    first: firstExternal,
    check: checkLink,
    onChange: useLink,
    intervalMs: settings.lookIntervalMs,
  })
  const tunnel = await openUdpTunnelSupervisor(membership, own, firstExternal, () => {
    peers.invalidate()
    reconciler.notify()
  })

  const ownership = (): OwnershipRules =>
    kernelObjectOwnership({ ...membership, ...progress }, link.external(), tunnel?.device())
  const local = (): LeaseCheckContext => {
    const devices = new Set(ownership().devices.map(({ name }) => name))
    const device = backend.device ?? tunnel?.device()
    return { backend, network, ownKey, own, external: link.external(), device, mac, devices }
  }
  const reconciler: KernelReconciler = createKernelReconciler({
    ...membership,
    ownership,
    desired: () => {
      const from = local()
      peers.read(view.leaseCache.leases, from)
      events.flushLeaseWarnings()
      tunnel?.setPeers(peers.peers())
      return { state: backend.desired(from, peers.peers()), scope: peers.takeScope() }
    },
    onObserved: (state) => {
      peers.look(extractLocalTopology(state, local(), storeAddresses()))
      link.look(state)
    },
    beforeApply: updateFilter,
  })
  const holder = createOwnLeaseRenewer(membership, lease)
  const { masquerade } = settings
  let filter = desiredFilter(local(), [], settings)
  const filterChanged = createTrigger(membership.clock)
  const rules = createFirewallReconciler(kernel.filter, () => filter, events)
  const write = createSubnetFileWriter(membership.subnetFile, { network, subnet: own, ipMasq: masquerade }, events)
  const writeSubnetFile = (signal: AbortSignal): Promise<void> => write(backend.mtu(link.external().mtu), signal)
  const updateSubnetFile = (signal: AbortSignal): Promise<void> =>
    writeSubnetFile(signal).catch((error: unknown) => {
      if (!signal.aborted) events.subnetFileFailed(error)
    })

  /**
   * The first rules are written when the peers are known, so that a restart drops none of their packets, and before the
   * device goes up. Later rules are written beside the routes, which do not wait for them.
   */
  async function updateFilter(signal: AbortSignal): Promise<void> {
    const next = desiredFilter(local(), peers.decisions(), settings)
    if (progress.isFilterSynced && JSON.stringify(next) === JSON.stringify(filter)) return
    filter = next
    if (progress.isFilterSynced) return filterChanged.notify()
    await rules.sync(signal)
    await rules.removeFormer(membership.formerNetworks, signal)
    progress.isFilterSynced = true
  }

  async function checkLink(external: ExternalInterface, signal: AbortSignal): Promise<void> {
    const state = kernel.known() ?? (await kernel.observe(ownership(), signal))
    throwIfProblem('flannel/unusable-backend', backend.problemWith?.(external))
    throwIfProblem('flannel/unusable-backend', findNetworkOverlap(state, { ...local(), external }, storeAddresses()))
  }

  async function useLink(external: ExternalInterface, before: ExternalInterface, signal: AbortSignal): Promise<void> {
    if (external.interfaceAddress !== before.interfaceAddress) view.reconnect()
    peers.invalidate()
    tunnel?.rebind(external.interfaceAddress)
    holder.update(buildLeaseAttributes(membership, external))
    reconciler.notify()
    await updateSubnetFile(signal)
  }

  const loops = { holder, reconciler, tunnel, link, rules }
  return {
    ...loops,
    membership,
    peers,
    progress,
    filter: () => filter,
    filterChanged,
    local,
    ownership,
    writeSubnetFile,
    updateSubnetFile,
    ...createHandle(async () => tunnel?.close()),
  }
}

/**
 * Writes the subnet file, then runs all loops until the signal aborts or another machine takes the lease.
 *
 * @param onReady called once, when the kernel is programmed and the filter rules have been synced
 */
export async function runLeaseService(
  service: LeaseService,
  onReady: () => void,
  signal: AbortSignal,
): Promise<'stopped' | 'taken'> {
  const { membership, holder, reconciler, link, tunnel, progress } = service
  // As in flannel 0.9, the subnet file is written before the filter rules. Readiness waits for both.
  try {
    await service.writeSubnetFile(signal)
  } catch (cause) {
    if (signal.aborted) return 'stopped'
    const hint = 'make its directory writable, or choose another file with --subnet-file'
    throw new FlannelError('flannel/subnet-file', 'cannot write the subnet file', { cause, hint })
  }
  const stop = new AbortController()
  const both = AbortSignal.any([signal, stop.signal])
  // When one loop ends, stop all: the overlay needs each of them.
  const part = <T>(work: Promise<T>): Promise<T> => work.finally(() => stop.abort())
  const unsubscribe = membership.view.changes.add(({ leasesChanged }) => leasesChanged && reconciler.notify())
  const holding = part(holder.run(both))
  const becomingReady = reconciler.programmed(both).then((programmed) => {
    if (!programmed || both.aborted) return
    progress.isReady = true
    progress.takesOver = false
    membership.events.ready({ peers: service.peers.peers().length })
    onReady()
  })
  const ends = await Promise.allSettled([
    holding,
    part(reconciler.run(both)),
    part(runPeriodicTasks(service, both)),
    part(link.run(both)),
    tunnel && part(tunnel.run(both)),
    becomingReady,
  ])
  unsubscribe()
  progress.isReady = false
  const failure = ends.find((end) => end.status === 'rejected')
  if (failure !== undefined) throw failure.reason
  return await holding
}

/** Periodically and after a change of peers, syncs the filter rules, updates the tunnel's metrics, and retries the subnet file. */
async function runPeriodicTasks({ membership, rules, tunnel, ...service }: LeaseService, signal: AbortSignal) {
  while (!signal.aborted) {
    await service.filterChanged.wait(membership.settings.filterIntervalMs, signal)
    if (signal.aborted) return
    if (service.progress.isFilterSynced) await rules.sync(signal)
    const counters = tunnel?.counters()
    if (counters !== undefined) membership.events.tunnelMetrics(counters)
    if (service.progress.isReady) await service.updateSubnetFile(signal)
  }
}
