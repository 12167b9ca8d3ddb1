/**
 * The loops that run while the machine has a lease: kernel reconciliation, lease renewal, filter rules and the external
 * interface. They end on abort or when the lease is lost.
 */
import type { NetworkState, ObservedFilter, OverlayFilter, Ownership } from '@cluster/linux-net/state'
import { formatIp4, formatNet4, type Net4 } from '@cluster/subnet'
import { openUdpTunnelSupervisor, type UdpTunnelSupervisor } from './backends/udp-tunnel-supervisor.ts'
import { FlannelError } from './errors.ts'
import type { ExternalInterface } from './external.ts'
import { createExternalFollower, type ExternalFollower } from './follow-external.ts'
import type { Overlay } from './inspect/overlay.ts'
import { createFilterReconciler, type FilterReconciler } from './kernel/filter-reconciler.ts'
import { createKernelReconciler, type KernelReconciler } from './kernel/kernel-reconciler.ts'
import type { HeldLease } from './leases/acquire-lease.ts'
import { createLeaseHolder, type LeaseHolder } from './leases/hold-lease.ts'
import { attributesOf, type Membership, ownershipOf } from './membership.ts'
import { type LocalContext, networkProblem, type PeerDecision, topologyOf } from './peers/evaluate-lease.ts'
import { createPeerCache } from './peers/peer-cache.ts'
import { createSubnetFileWriter } from './write-subnet-file.ts'

export type Service = AsyncDisposable & {
  readonly holder: LeaseHolder
  readonly keeper: KernelReconciler
  readonly tunnel: UdpTunnelSupervisor | undefined
  readonly external: () => ExternalInterface
  readonly decisions: () => readonly PeerDecision[]
  /** Whether the overlay is programmed. Failures of single peers do not count. */
  readonly isReady: () => boolean
  /** The error of the last filter sync, if it failed. */
  readonly filterProblem: () => string | undefined
  readonly mtu: () => number
  /** The backend's device, where it has one. */
  readonly device: () => string | undefined
  readonly ownership: () => Ownership
  readonly filter: OverlayFilter
  /** Builds an `Overlay` from freshly observed kernel state. */
  readonly overlay: (observed: NetworkState, filter: ObservedFilter) => Overlay
  /** Runs until the signal aborts or another machine takes the lease. */
  readonly run: (onReady: () => void, signal: AbortSignal) => Promise<'stopped' | 'taken'>
}

/**
 * Creates the service for one lease. It opens the udp tunnel if the backend has one; everything else starts in `run`.
 */
export async function createService(
  membership: Membership,
  lease: HeldLease,
  firstExternal: ExternalInterface,
): Promise<Service> {
  const { options, settings, keyspace, view, events, config, backend, mac } = membership
  const { kv, kernel, findExternal, subnetFile, clock, random, storeAddresses = () => [] } = options
  const { network } = config
  const own: Net4 = lease.subnet.v4 ?? network
  let takesOver = membership.takesOver
  let isReady = false
  const book = createPeerCache({ network, backend }, events)
  const link = createExternalFollower({
    first: firstExternal,
    findExternal,
    check: checkLink,
    onChange: useLink,
    intervalMs: settings.lookIntervalMs,
    clock,
    events,
  })

  const tunnel = await openTunnel(membership, own, firstExternal, () => {
    book.invalidate()
    keeper.notify()
  })

  const ownership = (): Ownership => ownershipOf({ ...membership, takesOver }, link.external(), tunnel?.device())

  const local = (): LocalContext => ({
    backend,
    network,
    ownKey: lease.key.slice(keyspace.subnets.length + 1),
    own,
    external: link.external(),
    device: backend.device ?? tunnel?.device(),
    mac,
    devices: new Set(ownership().devices.map(({ name }) => name)),
  })

  const keeper = createKernelReconciler({
    kernel,
    ownership,
    desired: () => {
      const from = local()
      book.read(view.book.leases, from)
      events.flushLeaseWarnings()
      tunnel?.setPeers(book.peers())
      return { state: backend.desired(from, book.peers()), scope: book.takeScope() }
    },
    onObserved: (state) => {
      book.look(topologyOf(state, local(), storeAddresses()))
      link.look(state)
    },
    lookIntervalMs: settings.lookIntervalMs,
    clock,
    events,
  })

  const marginSeconds = settings.renewMarginMinutes * 60
  const holder = createLeaseHolder({ kv, keyspace, view, config, lease, marginSeconds, clock, random, events })

  const { masquerade, forward } = settings
  const filter: OverlayFilter = { network: formatNet4(network), subnet: formatNet4(own), masquerade, forward }
  const rules = createFilterReconciler(kernel.filter, filter, events)
  const writeSubnet = createSubnetFileWriter(subnetFile, { network, subnet: own, ipMasq: masquerade }, events)
  const mtu = (): number => backend.mtu(link.external().mtu)

  async function checkLink(external: ExternalInterface, signal: AbortSignal): Promise<void> {
    const state = kernel.known() ?? (await kernel.observe(ownership(), signal))
    requireUsable(
      backend.problemWith(external) ??
        networkProblem(state, { network, external, devices: local().devices }, storeAddresses()),
    )
  }

  async function useLink(external: ExternalInterface, before: ExternalInterface, signal: AbortSignal): Promise<void> {
    if (external.interfaceAddress !== before.interfaceAddress) view.reconnect()
    book.invalidate()
    tunnel?.rebind(external.interfaceAddress)
    holder.update(attributesOf(backend, external, mac))
    keeper.notify()
    await updateSubnetFile(signal)
  }

  const updateSubnetFile = (signal: AbortSignal): Promise<void> =>
    writeSubnet(mtu(), signal).catch((error: unknown) => {
      if (!signal.aborted) events.subnetFileFailed(error)
    })

  /** Periodically syncs the filter rules, updates the tunnel's metrics, and retries the subnet file. */
  async function runPeriodicTasks(first: Promise<void>, signal: AbortSignal): Promise<void> {
    await first
    await rules.removeFormer(membership.formerNetworks, signal)
    while (!signal.aborted) {
      await clock.sleep(settings.filterIntervalMs, signal)
      if (signal.aborted) return
      await rules.sync(signal)
      const counters = tunnel?.counters()
      if (counters !== undefined) events.tunnelMetrics(counters)
      if (isReady) await updateSubnetFile(signal)
    }
  }

  return {
    holder,
    keeper,
    tunnel,
    external: link.external,
    decisions: book.decisions,
    isReady: () => isReady && keeper.isSound(),
    filterProblem: rules.problem,
    mtu,
    device: () => local().device,
    ownership,
    filter,
    overlay: (observed, observedFilter) => ({
      local: local(),
      decisions: book.decisions(),
      ownership: ownership(),
      observed,
      filter: { wanted: filter, observed: observedFilter },
    }),
    async run(onReady, signal) {
      const forget = view.onChange(({ leasesChanged }) => {
        if (leasesChanged) keeper.notify()
      })
      const onProgrammed = (): void => {
        isReady = true
        takesOver = false
        events.ready({ peers: book.peers().length })
        onReady()
      }
      const writeSubnetFile = (signal: AbortSignal): Promise<void> => writeSubnet(mtu(), signal)
      try {
        return await runLoops(
          { holder, keeper, link, tunnel, rules, runPeriodicTasks, writeSubnetFile, onProgrammed },
          signal,
        )
      } finally {
        forget()
        isReady = false
      }
    },
    async [Symbol.asyncDispose]() {
      await tunnel?.[Symbol.asyncDispose]()
    },
  }
}

type Loops = Pick<Service, 'holder' | 'keeper' | 'tunnel'> & {
  readonly link: ExternalFollower
  readonly rules: FilterReconciler
  readonly runPeriodicTasks: (firstFilterSync: Promise<void>, signal: AbortSignal) => Promise<void>
  readonly writeSubnetFile: (signal: AbortSignal) => Promise<void>
  /** Called once, when the kernel is programmed and the filter rules have been synced. */
  readonly onProgrammed: () => void
}

/** Writes the subnet file, then runs all loops until one of them ends. */
async function runLoops(loops: Loops, signal: AbortSignal): Promise<'stopped' | 'taken'> {
  const { holder, keeper, link, tunnel, rules, runPeriodicTasks, writeSubnetFile, onProgrammed } = loops
  const stop = new AbortController()
  const both = AbortSignal.any([signal, stop.signal])
  // When one loop ends, stop all: the overlay needs each of them.
  const part = <T>(work: Promise<T>): Promise<T> => work.finally(() => stop.abort())
  // As in flannel 0.9, the subnet file is written before the filter rules. Readiness waits for both.
  try {
    await writeSubnetFile(both)
  } catch (cause) {
    stop.abort()
    if (signal.aborted) return 'stopped'
    throw new FlannelError('flannel/subnet-file', 'cannot write the subnet file', {
      cause,
      hint: 'make its directory writable, or choose another file with --subnet-file',
    })
  }
  const filtering = rules.sync(both)
  const holding = part(holder.run(both))
  const becomingReady = keeper.programmed(both).then(async (programmed) => {
    await filtering
    if (programmed && !both.aborted) onProgrammed()
  })
  const ends = await Promise.allSettled([
    holding,
    part(keeper.run(both)),
    part(runPeriodicTasks(filtering, both)),
    part(link.run(both)),
    ...(tunnel === undefined ? [] : [part(tunnel.run(both))]),
    becomingReady,
  ])
  const failure = ends.find((end) => end.status === 'rejected')
  if (failure !== undefined) throw failure.reason
  return await holding
}

/** Opens the udp tunnel; `undefined` for the other backends. */
async function openTunnel(
  { options, settings, backend, events }: Membership,
  own: Net4,
  external: ExternalInterface,
  onChange: () => void,
): Promise<UdpTunnelSupervisor | undefined> {
  const { clock, random } = options
  if (backend.udpPort === undefined) return undefined
  if (options.openUdpTunnel === undefined) {
    throw new FlannelError('flannel/unusable-backend', 'this program has no udp backend', {
      hint: 'set Backend.Type to vxlan or host-gw',
    })
  }
  return openUdpTunnelSupervisor({
    open: options.openUdpTunnel,
    address: formatIp4(own.ip),
    bind: { address: external.interfaceAddress, port: backend.udpPort },
    isSenderChecked: settings.checkSources,
    onChange,
    clock,
    random,
    events,
  })
}

/** @throws FlannelError `flannel/unusable-backend` if the external interface has a problem */
function requireUsable(problem: { readonly message: string; readonly hint?: string | undefined } | undefined): void {
  if (problem !== undefined) throw new FlannelError('flannel/unusable-backend', problem.message, { hint: problem.hint })
}
