/**
 * flanneld as a library. In this order: configuration and link, device, lease, filter rules and subnet file, then the
 * leases of all machines into the kernel, until it stops. Only a lost lease leads back to an earlier step.
 */

import type { NetworkState } from '@cluster/linux-net/state'
import { defaultNetworkPrefix, type Subnet } from '@cluster/subnet'
import { readConfig } from './await-start.ts'
import { FlannelError } from './errors.ts'
import { createEvents } from './events.ts'
import type { ExternalInterface } from './external.ts'
import { type CheckReport, checkPackets } from './inspect/check.ts'
import { type Overlay, planOf } from './inspect/overlay.ts'
import type { Plan } from './inspect/plan.ts'
import { statusOf } from './inspect/service-status.ts'
import type { FlannelPhase, FlannelStatus } from './inspect/status.ts'
import { joinNetwork } from './join-network.ts'
import { acquireLease } from './leases/acquire-lease.ts'
import { createKeyspace } from './leases/keyspace.ts'
import { createNetworkView } from './leases/network-view.ts'
import { attributesOf, type Membership } from './membership.ts'
import { type Flannel, type FlannelEnd, type FlannelOptions, withPorts } from './options.ts'
import { createService, type Service } from './serve-lease.ts'
import { withDefaults } from './settings.ts'

/**
 * Creates the overlay service for one network. It does nothing until `run` is called.
 * @throws FlannelError `flannel/bad-option`; KvError `kv/invalid-key` for an invalid prefix or name
 */
export function createFlannel(given: FlannelOptions): Flannel {
  const options = withPorts(given)
  const { kv, kernel, clock, random, log, meter, name } = options
  const settings = withDefaults(options.config)
  const keyspace = createKeyspace(options.prefix ?? defaultNetworkPrefix, name)
  const events = createEvents(log, meter, name ?? '', clock, options.storeApi)
  const view = createNetworkView({ kv, keyspace, clock, random, log, events })
  const waiting = new Set<() => void>()
  let phase: FlannelPhase = 'starting'
  let service: Service | undefined
  let membership: Membership | undefined
  let configTextInUse: string | undefined
  let isConfigStale = false
  let wasReady = false

  const setPhase = (next: FlannelPhase): void => {
    phase = next
  }
  const tellWaiting = (): void => {
    for (const tell of [...waiting]) tell()
  }

  async function work(signal: AbortSignal): Promise<FlannelEnd> {
    const joined = await joinNetwork({ options, settings, keyspace, view, events }, setPhase, signal)
    if (joined === undefined) return 'stopped'
    membership = joined.membership
    configTextInUse = joined.configText
    return serve(joined.membership, joined.external, joined.previous, signal)
  }

  /** Acquires a lease and runs the service. With `onLeaseTaken: 'reallocate'`, a lost lease starts this again. */
  async function serve(
    member: Membership,
    firstExternal: ExternalInterface,
    firstPrevious: Subnet | undefined,
    signal: AbortSignal,
  ): Promise<FlannelEnd> {
    const { config, backend, mac } = member
    let external = firstExternal
    let previous = firstPrevious
    while (!signal.aborted) {
      phase = 'acquiring'
      const attributes = attributesOf(backend, external, mac)
      const { publicIp } = attributes
      const applicant = { config, publicIp, previous }
      const deadlineMs = settings.acquireDeadlineMs
      const lease = await acquireLease(
        { kv, keyspace, applicant, attributes, deadlineMs, clock, random, events },
        signal,
      )
      if (lease === undefined) return 'stopped'
      phase = 'programming'
      await using current = await createService(member, lease, external)
      service = current
      const end = await current.run(() => {
        phase = 'running'
        wasReady = true
        tellWaiting()
      }, signal)
      if (end === 'stopped') return 'stopped'
      if (settings.onLeaseTaken === 'stop') return 'lease-lost'
      external = current.external()
      previous = undefined
    }
    return 'stopped'
  }

  /** Detects a changed configuration in the store. It applies only after a restart, because subnets could move. */
  function noticeConfig(): void {
    if (configTextInUse === undefined || membership === undefined) return
    const text = view.configText()
    const finding = readConfig(text)
    const before = readConfig(configTextInUse)
    const isStale = text !== undefined && JSON.stringify(finding) !== JSON.stringify(before)
    if (isStale && !isConfigStale) events.configChanged({ key: keyspace.config })
    isConfigStale = isStale
  }

  async function look(signal: AbortSignal | undefined): Promise<Overlay> {
    const current = service
    if (current === undefined) {
      throw new FlannelError('flannel/not-running', `there is no lease yet: ${phase}`, {
        hint: 'flanneld status and the log say what it waits for',
      })
    }
    const observed: NetworkState = await kernel.observe(current.ownership(), signal)
    const filter = await kernel.filter.observe(current.filter.network, signal)
    return current.overlay(observed, filter)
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
      const forget = view.onChange(({ configChanged }) => {
        if (configChanged) noticeConfig()
      })
      try {
        const end = await work(both)
        if (followFailure !== undefined) throw followFailure.error
        events.stopped({ end })
        return end
      } finally {
        phase = 'stopped'
        service = undefined
        forget()
        stop.abort()
        await following
        tellWaiting()
      }
    },
    ready: (signal) =>
      new Promise((resolve) => {
        if (wasReady || signal.aborted || phase === 'stopped') return resolve(wasReady)
        const done = (): void => {
          waiting.delete(done)
          signal.removeEventListener('abort', done)
          resolve(wasReady)
        }
        waiting.add(done)
        signal.addEventListener('abort', done, { once: true })
      }),
    status: (): FlannelStatus =>
      statusOf({ phase, name, view, service, membership, isConfigStale, nowMs: clock.monotonicMs() }),
    plan: async (signal): Promise<Plan> => planOf(await look(signal)),
    check: async (peer, signal): Promise<CheckReport> => checkPackets(await look(signal), peer, kernel, signal),
  }
}
