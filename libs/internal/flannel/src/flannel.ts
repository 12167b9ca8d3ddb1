/**
 * flanneld as a library. It reads the configuration, finds the external interface, creates the device, acquires a
 * lease, and writes the subnet file and filter rules. It then keeps the kernel in sync with all leases until it stops.
 */

import { createKeyspace, defaultNetworkPrefix } from '@cluster/subnet/internal'
import { parseStoredConfig } from './await-start.ts'
import { FlannelError } from './errors.ts'
import { createFlannelEvents } from './events.ts'
import { checkPeerAndPacketDrops, type PeerCheckReport } from './inspect/check.ts'
import { type KernelChangePlan, type OverlaySnapshot, planKernelChanges } from './inspect/overlay.ts'
import { buildFlannelStatus } from './inspect/service-status.ts'
import type { FlannelPhase, FlannelStatus } from './inspect/status.ts'
import { type JoinNetworkResult, joinNetwork } from './join-network.ts'
import { createLeaseService, type LeaseService, runLeaseService } from './lease-service.ts'
import { createNetworkWatchCache } from './leases/network-view.ts'
import { acquireOwnLease } from './leases/own-lease.ts'
import { Listeners } from './listeners.ts'
import { buildLeaseAttributes } from './membership.ts'
import { type FlannelOptions, withDefaultDependencies } from './options.ts'
import { resolveFlannelConfig } from './settings.ts'

/** How a run ended without a failure: on the caller's signal, or because another machine holds our subnet. */
export type FlannelExitReason = 'stopped' | 'lease-lost'

/** The overlay network of one machine, from `createFlannel`. Nothing happens until `run` is called. */
export type Flannel = {
  /**
   * Runs until the signal aborts or another machine takes the lease. Kernel objects stay in place, so a restart loses
   * no packets; only the udp tunnel ends with the process.
   * @throws FlannelError if the overlay cannot work on this machine; nothing is left half-configured
   */
  readonly run: (signal: AbortSignal) => Promise<FlannelExitReason>
  /** Resolves with `true` once the overlay has become ready, or `false` if the signal fires or `run` ends first. */
  readonly ready: (signal: AbortSignal) => Promise<boolean>
  /** The current phase, lease and peers, from memory. It sends no request. */
  readonly status: () => FlannelStatus
  /**
   * The difference between the desired and the observed kernel state. Changes nothing.
   * @throws FlannelError `flannel/not-running` without a lease
   */
  readonly plan: (signal?: AbortSignal) => Promise<KernelChangePlan>
  /**
   * Checks the path to a peer, hop by hop.
   * @param peer its subnet, an address in it, or its public address
   * @throws FlannelError `flannel/unknown-peer`, `flannel/not-running`
   */
  readonly check: (peer: string, signal?: AbortSignal) => Promise<PeerCheckReport>
}

/**
 * Creates the overlay service for one network. It does nothing until `run` is called.
 * @throws FlannelError `flannel/bad-option`; KvError `kv/invalid-key` for an invalid prefix or name
 */
export function createFlannel(given: FlannelOptions): Flannel {
  const options = withDefaultDependencies(given)
  const { kernel, clock, log, meter, name } = options
  const settings = resolveFlannelConfig(options.config)
  const keyspace = createKeyspace(options.prefix ?? defaultNetworkPrefix, name)
  const events = createFlannelEvents(log, meter, name ?? '', clock, options)
  const view = createNetworkWatchCache({ ...options, keyspace, events })
  const readyOrStopped = new Listeners()
  let phase: FlannelPhase = 'starting'
  let service: LeaseService | undefined
  let joined: JoinNetworkResult | undefined
  let isConfigStale = false
  let wasReady = false

  const setPhase = (next: FlannelPhase): void => {
    phase = next
  }

  /** Joins the network, acquires a lease and runs the service. In `reallocate` mode, a lost lease is replaced. */
  async function serve(signal: AbortSignal): Promise<FlannelExitReason> {
    joined = await joinNetwork({ ...options, settings, keyspace, view, events }, setPhase, signal)
    if (joined === undefined) return 'stopped'
    const { membership } = joined
    let { external, previous } = joined
    while (!signal.aborted) {
      phase = 'acquiring'
      const attributes = buildLeaseAttributes(membership, external)
      const applicant = { config: membership.config, publicIp: attributes.publicIp, previous }
      const deadlineMs = settings.acquireDeadlineMs
      const lease = await acquireOwnLease({ ...membership, applicant, attributes, deadlineMs }, signal)
      if (lease === undefined) return 'stopped'
      phase = 'programming'
      await using current = await createLeaseService(membership, lease, external)
      service = current
      if ((await runLeaseService(current, becomeReady, signal)) === 'stopped') return 'stopped'
      if (settings.onLeaseTaken === 'stop') return 'lease-lost'
      external = current.link.external()
      previous = undefined
    }
    return 'stopped'
  }

  function becomeReady(): void {
    phase = 'running'
    wasReady = true
    readyOrStopped.emit()
  }

  /** Detects a changed configuration in the store. It applies only after a restart, because subnets could move. */
  function noticeConfig(): void {
    if (joined === undefined) return
    const text = view.configText()
    const isStale =
      text !== undefined &&
      JSON.stringify(parseStoredConfig(text)) !== JSON.stringify(parseStoredConfig(joined.configText))
    if (isStale && !isConfigStale) events.configChanged(keyspace.config)
    isConfigStale = isStale
  }

  async function look(signal: AbortSignal | undefined): Promise<OverlaySnapshot> {
    const current = service
    if (current === undefined) {
      throw new FlannelError('flannel/not-running', `there is no lease yet: ${phase}`, {
        hint: 'flanneld status and the log say what it waits for',
      })
    }
    const observed = await kernel.observe(current.ownership(), signal)
    const wanted = current.filter()
    const filter = { wanted, observed: await kernel.filter.observe(wanted.network, signal) }
    return {
      local: current.local(),
      decisions: current.peers.decisions(),
      ownership: current.ownership(),
      observed,
      filter,
    }
  }

  return {
    async run(signal) {
      const stop = new AbortController()
      const both = AbortSignal.any([signal, stop.signal])
      let followFailure: { readonly error: unknown } | undefined
      const following = view.run(both).catch((error: unknown) => {
        followFailure = { error }
        stop.abort()
      })
      const forget = view.changes.add(({ configChanged }) => configChanged && noticeConfig())
      try {
        const end = await serve(both)
        if (followFailure !== undefined) throw followFailure.error
        events.stopped({ end })
        return end
      } finally {
        phase = 'stopped'
        service = undefined
        forget()
        stop.abort()
        await following
        readyOrStopped.emit()
      }
    },
    async ready(signal) {
      if (!wasReady && phase !== 'stopped') await readyOrStopped.next(signal)
      return wasReady
    },
    status: () => buildFlannelStatus({ phase, name, view, service, joined, isConfigStale, nowMs: clock.monotonicMs() }),
    plan: async (signal) => planKernelChanges(await look(signal)),
    check: async (peer, signal) => checkPeerAndPacketDrops(await look(signal), peer, kernel, signal),
  }
}
