/**
 * fleetd as a library: connects presence, agent, publisher, engine and API of one machine with a store and a unit
 * manager. Several of them in one process form a cluster, as in the tests.
 */

import type { Handler } from '@cluster/http/portable'
import type { Kv } from '@cluster/kv'
import type { Clock, Logger, Meter, Random } from '@cluster/prelude'
import { allowManyListeners } from '@cluster/prelude/system'
import { type BrakePolicy, defaultBrakePolicy, defaultPolicy, type Policy } from '@cluster/scheduler'
import type { UnitManager } from '@cluster/unit-manager'
import { createAgent } from './agent/agent.ts'
import { createVolatileRecordStore, openCheckpointer, type RecordStore } from './agent/checkpoint.ts'
import { createClaims } from './agent/claims.ts'
import { createPublisher } from './agent/publisher.ts'
import { createRegistration, restartSeconds } from './agent/registration.ts'
import { createRuntimeCache } from './agent/runtime-cache.ts'
import { stopAllUnits } from './agent/stop-all-units.ts'
import { type AuditEntry, createRegistryLogins } from './api/access.ts'
import { createChangeFeed } from './api/change-feed.ts'
import type { ListCertificates, StoreMembers } from './api/context.ts'
import { alwaysAnswered, createApi } from './api/router.ts'
import { runAssignments } from './engine/assignments.ts'
import { createEngine } from './engine/engine.ts'
import { createEvents } from './events.ts'
import { createObservedCluster } from './observed-cluster.ts'
import type { ClusterView } from './registry/cluster-view.ts'
import { createKeyspace, defaultPrefix } from './registry/keyspace.ts'
import { createRegistry } from './registry/registry.ts'
import { createRemoteLogs, type ReadLog } from './remote-logs.ts'
import { createStoreHealth } from './store-health.ts'

export type FleetMachine = {
  /** Unique in the cluster: 32 hex digits of /etc/machine-id. */
  readonly id: string
  /** Changes with every boot; what was remembered in another one is not used. */
  readonly bootId: string
  /** Address to publish; `''` for none. */
  readonly publicIp: string
  /** What people call the machine; published, so that they can say it to fleetctl. */
  readonly hostName?: string | undefined
  readonly metadata: Readonly<Record<string, string>>
}

export type FleetConfig = {
  readonly prefix?: string | undefined
  /** How long this machine counts as alive without a sign. Whole seconds, default 5. */
  readonly agentTtlSeconds?: number | undefined
  /** How often the engine's lease is renewed; the lease lives five times as long. Default 2 s. */
  readonly engineIntervalMs?: number | undefined
  /** This machine never leads. */
  readonly engineDisabled?: boolean | undefined
  /**
   * The store holds this machine to `agentRights` of `@cluster/auth`. It never leads, its API changes only its own cordon, and it
   * shows only its own logs.
   */
  readonly isAgent?: boolean | undefined
  /** `slice`: this machine follows only its own units, never leads, and offers no watch. Default `cluster`. */
  readonly agentView?: 'cluster' | 'slice' | undefined
  /** Entries on a page of the API, 1 to 65,535. Default 100. */
  readonly tokenLimit?: number | undefined
  /** When units of several machines lost at once stay where they were until somebody looks; `off`: never. */
  readonly brake?: BrakePolicy | 'off' | undefined
  /** Whether a stop takes all units with it. Default: they go on running, so that a restart of the daemon is free. */
  readonly drainOnStop?: boolean | undefined
}

export type FleetOptions = {
  readonly kv: Kv
  readonly units: UnitManager
  readonly machine: FleetMachine
  /** Published, and said in the `Server` header. */
  readonly version: string
  readonly config?: FleetConfig | undefined
  readonly policy?: Policy | undefined
  /** Where to remember what must survive a crash of the process; default: nowhere. */
  readonly records?: RecordStore | undefined
  /** Asked at the stop: will this daemon start again at once? Then the cluster waits 20 s for it. Default: no. */
  readonly isRestarting?: (() => Promise<boolean>) | undefined
  /** Default: machines have none. */
  readonly certificates?: ListCertificates | undefined
  /** Who keeps the store together; default: nobody is told. */
  readonly store?: StoreMembers | undefined
  /** Reads what units of this machine have logged; default: nobody is told. */
  readonly readLog?: ReadLog | undefined
  /** Told of each change that came through the API, and of each request that somebody may not make. */
  readonly audit?: ((entry: AuditEntry) => void) | undefined
  /** Figures as Prometheus' text, for `/metrics`. */
  readonly metricsText?: (() => Promise<string>) | undefined
  readonly clock: Clock
  readonly random: Random
  readonly log: Logger
  readonly meter: Meter
}

export type Fleet = {
  /** The API v1. Answers 503 until this machine is registered. */
  readonly api: Handler
  /** Runs until the signal fires and everything has ended. */
  readonly run: (signal: AbortSignal) => Promise<void>
  /** Whether this machine is registered and the store answers. */
  readonly isServing: () => boolean
  /** Other metadata or address, in place: nothing is restarted. */
  readonly reconfigure: (change: Partial<Pick<FleetMachine, 'publicIp' | 'metadata'>>) => void
}

const agentIntervalMs = 5000
/** A file that somebody edits by hand is noticed after this time at the latest: systemd does not tell of that. */
const runtimeCacheMaxAgeMs = 60_000
/** The first view of a list serves its later pages for this long, while nothing changes. */
const pageViewMs = 2000
/** How long a request waits for a machine that has just started. */
const joinTimeoutMs = 2000
/** What a stop may take beyond the units' own time to stop. */
const shutdownTimeoutMs = 5000
/** How long units that are taken along may take to stop; longer than systemd's own patience with a unit (90 s). */
const stopAllMs = 105_000

export async function createFleet(options: FleetOptions): Promise<Fleet> {
  const { kv, units, version, clock, random, log, meter, policy = defaultPolicy } = options
  const {
    prefix = defaultPrefix,
    agentTtlSeconds = 5,
    engineIntervalMs = 2000,
    isAgent = false,
    tokenLimit = 100,
    brake = defaultBrakePolicy,
    drainOnStop = false,
  } = options.config ?? {}
  const seesSlice = options.config?.agentView === 'slice' || undefined
  const engineDisabled = isAgent || seesSlice || options.config?.engineDisabled === true
  let machine = options.machine
  const { id } = machine
  const ttlMs = agentTtlSeconds * 1000

  const keyspace = createKeyspace(prefix)
  const registry = createRegistry(kv, keyspace, { hasLegacyStates: !isAgent })
  const events = createEvents(log, meter, clock)
  const health = createStoreHealth(clock.monotonicMs, ttlMs * 0.75)
  const runtimeCache = createRuntimeCache(units, clock, runtimeCacheMaxAgeMs)
  /** Waits for systemd: a slice without a unit that runs here would say that it was destroyed. */
  const loadedUnits = async (signal: AbortSignal): Promise<Iterable<string>> => {
    for (;;) {
      const runtimes = await runtimeCache.list().catch(events.agentFailed)
      if (runtimes) return runtimes.keys()
      await clock.sleep(1000, signal)
      signal.throwIfAborted()
    }
  }
  const observed = createObservedCluster({
    kv,
    keyspace,
    machine: id,
    health,
    events,
    clock,
    random,
    log,
    losses: { ttlMs, deletedGraceMs: ttlMs / 3 },
    looseAfterMs: ttlMs,
    loadedUnits: seesSlice && loadedUnits,
  })
  const checkpointer = await openCheckpointer(
    options.records ?? createVolatileRecordStore(),
    { machine: id, bootId: machine.bootId },
    log,
  )
  const registration = createRegistration({
    registry,
    machine: () => {
      const { publicIp, metadata, hostName } = machine
      return { id, publicIp, metadata, engineDisabled, isAgent, version, hostName, seesSlice }
    },
    ttlSeconds: agentTtlSeconds,
    checkpointer,
    observed,
    health,
    events,
    clock,
    random,
  })
  const here = { machine: id, bootId: machine.bootId }
  const claims = createClaims({
    here,
    registry: registry.claims,
    units,
    observed,
    permitMs: ttlMs,
    onChange: () => agent.notify(),
    events,
    clock,
    random,
  })
  const agent = createAgent({
    claims,
    machine: () => machine,
    registrationStatus: registration.registrationStatus,
    observed,
    units,
    runtimeCache,
    checkpointer,
    policy,
    intervalMs: agentIntervalMs,
    events,
    onActed: () => publisher.notify(),
    clock,
    random,
  })
  const publisher = createPublisher({
    here,
    registrationStatus: registration.registrationStatus,
    registry: registry.agent,
    observed,
    units,
    runtimeCache,
    summaries: agent.summaries,
    events,
    clock,
    random,
  })
  const engine = createEngine({
    machine: id,
    registry: registry.engine,
    observed,
    health,
    policy,
    brake,
    intervalMs: engineIntervalMs,
    events,
    clock,
    random,
  })

  const notify = (signal: AbortSignal): Promise<void> =>
    runAssignments({ machine: id, registry: registry.engine, observed, events, clock, random }, signal)

  let pageView: { readonly view: ClusterView; readonly readMs: number } | undefined
  observed.onChange(() => {
    pageView = undefined
  })
  const readView = async (page: number, signal: AbortSignal): Promise<ClusterView> => {
    if (page > 1 && pageView !== undefined && clock.monotonicMs() - pageView.readMs < pageViewMs) return pageView.view
    const view = await registry.readView(signal)
    pageView = { view, readMs: clock.monotonicMs() }
    return view
  }
  const answer = createApi({
    registry,
    readView,
    tokenLimit,
    policy,
    nowMs: clock.nowMs,
    feed: seesSlice ? undefined : createChangeFeed(observed, clock),
    logs:
      options.readLog &&
      createRemoteLogs({ kv, keyspace, machine: id, observed, readLog: options.readLog, clock, random }),
    store: options.store,
    certificates: options.certificates,
    logins: createRegistryLogins(registry, clock),
    agent: isAgent ? id : undefined,
    events,
    version,
    isServing: registration.isCurrent,
    trouble: registration.lastError,
    metricsText: options.metricsText,
    audit: options.audit,
  })
  /** Whoever starts the daemon by asking its socket is answered once it has joined, and not that it has not yet. */
  const api: Handler = async (request) => {
    const untilMs = clock.monotonicMs() + joinTimeoutMs
    const isJoining = (): boolean => registration.registrationStatus() === 'joining' && clock.monotonicMs() < untilMs
    while (!alwaysAnswered.includes(request.path) && isJoining() && !request.signal.aborted)
      await clock.sleep(50, request.signal)
    return await answer(request)
  }

  const watchUnits = async (signal: AbortSignal): Promise<void> => {
    for await (const _names of units.changes(signal)) {
      runtimeCache.invalidate()
      publisher.notify()
      agent.notify()
    }
  }

  /** What `drainOnStop` is about. */
  const drainUnits = async (): Promise<void> => {
    const limit = new AbortController()
    const timer = clock.sleep(stopAllMs, limit.signal).then(() => limit.abort())
    // A unit that does not stop must not hold the machine's place in the cluster for ever.
    await Promise.race([stopAllUnits({ units, events, clock }, limit.signal), timer])
    if (!limit.signal.aborted) claims.keep(new Map())
    limit.abort()
    await timer
  }

  const shutDown = async (isRestarting: boolean): Promise<void> => {
    const deadline = new AbortController()
    const timer = clock.sleep(shutdownTimeoutMs, deadline.signal).then(() => deadline.abort())
    const attempts = [engine.release(deadline.signal), claims.close(deadline.signal)]
    if (drainOnStop)
      attempts.push(publisher.withdraw(deadline.signal).then(() => registration.deregister(deadline.signal)))
    else attempts.push(registration.extendTtl(isRestarting ? restartSeconds : 0, deadline.signal))
    await Promise.allSettled(attempts)
    deadline.abort()
    await timer
    await checkpointer.flushed()
  }

  return {
    api,
    isServing: registration.isCurrent,
    reconfigure(change) {
      machine = { ...machine, ...change }
      registration.refresh()
      agent.notify()
    },
    async run(signal) {
      // If one part ends with an error the others end too: a daemon that does half of its work is worse than none.
      const stop = new AbortController()
      const both = AbortSignal.any([signal, stop.signal])
      // Each request to the store listens to it.
      allowManyListeners(both)
      const part = async (work: Promise<void>): Promise<void> => {
        try {
          await work
        } catch (error) {
          stop.abort()
          throw error
        }
      }
      const afterRegistration = async (work: (signal: AbortSignal) => Promise<void>): Promise<void> => {
        if (await registration.registered(both)) await work(both)
      }
      // The machine stays registered until the units that it takes along have ended: nobody may start them elsewhere before.
      const leaving = new AbortController()
      const standing = Promise.allSettled([part(observed.run(leaving.signal)), part(registration.run(leaving.signal))])
      const worked = await Promise.allSettled([
        // It waits for the registration itself: there is something to do for a machine that is refused, too.
        part(agent.run(both)),
        part(afterRegistration(async () => agent.notify())),
        part(afterRegistration(publisher.run)),
        part(afterRegistration(watchUnits)),
        ...(engineDisabled ? [] : [part(afterRegistration(engine.run)), part(afterRegistration(notify))]),
      ])
      if (drainOnStop) await drainUnits()
      const isRestarting = (await options.isRestarting?.()) ?? false
      leaving.abort()
      const outcomes = [...(await standing), ...worked]
      await shutDown(isRestarting)
      const failure = outcomes.find((outcome) => outcome.status === 'rejected')
      if (failure !== undefined) throw failure.reason
    },
  }
}
