/**
 * fleetd as a library: connects the registration, the controllers and the API of one machine to a store and a unit
 * manager. Several instances in one process form a cluster, as in the tests.
 */

import type { FleetClient, MachineOverlay, MemoryPressure } from '@cluster/fleet-api'
import type { Handler } from '@cluster/http'
import type { Kv } from '@cluster/kv'
import type { Clock, Logger, Meter, Random } from '@cluster/prelude'
import { defaultPolicy, type Policy } from '@cluster/scheduler'
import { defaultBrakePolicy } from '@cluster/scheduler/internal'
import type { HealthProber, UnitManager } from '@cluster/unit-manager'
import { type CheckpointStorage, createMemoryCheckpointStorage, openCheckpointer } from './agent/checkpoint.ts'
import { agentControllers } from './agent/controllers.ts'
import { createDataInventory } from './agent/data-inventory.ts'
import type { DataJobs } from './agent/data-jobs-port.ts'
import type { FileSetStorage } from './agent/file-sets.ts'
import { createFleetLockHandler } from './agent/fleet-lock.ts'
import { createLeftoverWatch } from './agent/leftover-watch.ts'
import { withMaskedFailures } from './agent/masked-ports.ts'
import { createOneOffTasks } from './agent/one-off-tasks.ts'
import { createGrantOpener } from './agent/open-grant.ts'
import { createRegistration } from './agent/registration.ts'
import { createSystemdStateCache } from './agent/runtime-cache.ts'
import type { SecretSetStorage } from './agent/secret-set-storage.ts'
import { createSecretSets } from './agent/secret-sets.ts'
import { createSelfCheck, type SelfCheckOptions } from './agent/self-check.ts'
import { createStoreAccess } from './agent/store-access.ts'
import { createAccessReader, createRegistryLoginLimiter } from './api/access.ts'
import { createCachedClient } from './api/cached-client.ts'
import { createChangeFeed } from './api/change-feed.ts'
import type { ApiContext, Feeds } from './api/context.ts'
import { createUsageRecorder } from './api/credentials.ts'
import { createDetailFeed } from './api/detail-feed.ts'
import { createOnDemandFeeds } from './api/feeds.ts'
import { createApi, pathsServedWithoutStore } from './api/router.ts'
import { createWorkerPool, type WorkerPool } from './api/worker-pool.ts'
import type { ApiWorker } from './api/worker-port.ts'
import {
  type Controller,
  type ControllerConfig,
  type FleetConfig,
  type MachineRebooter,
  type MachineShutdown,
  runControllers,
} from './controller.ts'
import { createDiskProbeStarter } from './disk-probe.ts'
import { createEventWriter } from './event-log/event-writer.ts'
import { createFleetEvents } from './events.ts'
import { createLargeFiles } from './large-files/large-files.ts'
import type { LargeFileOptions } from './large-files/ports.ts'
import { largeFilesPath } from './large-files/serve.ts'
import { leaderControllers } from './leader/controllers.ts'
import { watchLateness } from './leader/lateness.ts'
import { needsExpiryOn } from './leader/leadership.ts'
import { createNameMirror } from './name-mirror.ts'
import { createObservedCluster, type ObservedCluster } from './observed-cluster.ts'
import { engineVersion } from './registry/cluster-version.ts'
import { type ClusterView, missingMachines } from './registry/cluster-view.ts'
import type { AccessRules } from './registry/codec.ts'
import { pausingEngineVersions } from './registry/codec.ts'
import { defaultPrefix } from './registry/default-prefix.ts'
import { createKeyspace } from './registry/keyspace.ts'
import { createRegistry } from './registry/registry.ts'
import type { AgePort } from './secrets/age-port.ts'
import { createVault, parseIdentities } from './secrets/vault.ts'
import { createStoreHealth } from './store-health.ts'
import { createStreamHub } from './streams/hub.ts'
import { keepLinks, type MemberDialer } from './streams/links.ts'
import { createPathProber } from './streams/probe-paths.ts'
import { createStreamServer, type StreamPorts } from './streams/serve-stream.ts'
import { createUsageReader } from './streams/usage.ts'
import { withTimeLimit } from './time-limit.ts'

/** The identity of the machine that fleetd runs on, and what it publishes to the cluster. */
export type FleetMachine = {
  /** Unique in the cluster: 32 hex digits of /etc/machine-id. */
  readonly id: string
  /** Changes with every boot. A checkpoint from another boot is ignored. */
  readonly bootId: string
  /** The host's own ID, if `id` is another one: it tells a successor from the machine whose ID it has taken. */
  readonly hostId?: string | undefined
  /** Address to publish; `''` for none. */
  readonly publicIp: string
  /** Where health checks reach this machine's units, if it does not have `publicIp` itself, as behind NAT. */
  readonly localIp?: string | undefined
  /** Published for `fleetctl status`: the overlay network is configured, but the machine uses IPv6. */
  readonly overlayNeedsIpv4?: true | undefined
  /** Published for `fleetctl status`. */
  readonly overlay?: MachineOverlay | undefined
  /** Published for `fleetctl status`. */
  readonly memoryPressure?: MemoryPressure | undefined
  /** Published for `fleetctl status`. */
  readonly resolvesNames?: boolean | undefined
  /** Published, so that fleetctl accepts it as the machine's name. */
  readonly hostName?: string | undefined
  readonly metadata: Readonly<Record<string, string>>
  /** What its units may need in all: `memory` in bytes, `cpu` in hundredths of a core, and the amounts of `Resource=`. */
  readonly capacity?: Readonly<Record<string, number>> | undefined
}

/** The options of `createFleet`: the store, the unit manager, the machine, and the ports of optional features. */
export type FleetOptions = Pick<
  ApiContext,
  'authority' | 'certificates' | 'clusterInfo' | 'store' | 'storeConflicts' | 'audit' | 'metricsText' | 'probePort'
> & {
  readonly kv: Kv
  readonly units: UnitManager
  readonly checkDisk?: SelfCheckOptions['checkDisk']
  /** How many restores and recoveries precede the store; `undefined` while that is not known. */
  readonly storeGeneration?: (() => number | undefined) | undefined
  /** For a store without generations: its cluster ID, which a restore changes. */
  readonly storeId?: (() => string | undefined) | undefined
  /** Runs the probes of `HealthCheck=`. Without it, a unit with a health check never becomes ready. */
  readonly prober?: HealthProber | undefined
  /** Holds the files that travel with units. Without it, a unit with `File=` does not start on this machine. */
  readonly fileSetStorage?: FileSetStorage | undefined
  /** Keeps and fetches the files above 1 MiB. Without it, this fleetd refuses them, and starts no unit that has one. */
  readonly largeFiles?: LargeFileOptions | undefined
  /** The file from which the name server answers: `{ "names": Zone }` of `@cluster/dns`. Default: none is written. */
  readonly zoneFile?: CheckpointStorage | undefined
  /** Gets the cluster version, for the package's check of a downgrade. Default: it is not written. */
  readonly versionFile?: CheckpointStorage | undefined
  /** Without it, this machine gets no secrets and is no keeper. */
  readonly age?: AgePort | undefined
  /** Holds the secrets of units, in memory. Without it, a unit with `Secret=` does not start on this machine. */
  readonly secretSetStorage?: SecretSetStorage | undefined
  /** Records which units have had secrets. Without it, a restart forgets which old log lines must be withheld. */
  readonly secretHistoryFile?: CheckpointStorage | undefined
  /** Runs restic for backups, moves with data and restores. Without it, these fail on this machine. */
  readonly dataJobs?: DataJobs | undefined
  readonly machine: FleetMachine
  /** Published in the machine key and sent in the `Server` header. */
  readonly version: string
  readonly config?: FleetConfig | undefined
  readonly policy?: Policy | undefined
  /** Storage for the checkpoint, which must survive a crash of the process. Default: memory only. */
  readonly records?: CheckpointStorage | undefined
  /** Called at shutdown. If it resolves to `true`, the machine key stays 20 s for a restart. Default `false`. */
  readonly isRestarting?: (() => Promise<boolean>) | undefined
  /** With it, a machine that shuts down hands each unit over when it has stopped. Without it, the machine is just lost. */
  readonly shutdown?: MachineShutdown | undefined
  /** Without it, fleetd refuses to reboot this machine. */
  readonly rebooter?: MachineRebooter | undefined
  /** What this machine serves on streams. Without it, it serves no logs and runs no commands. */
  readonly streamPorts?: StreamPorts | undefined
  /** Connects this machine to the members, which can then open streams to it. A classic cluster has none. */
  readonly memberDialer?: MemberDialer | undefined
  /** Starts a thread for costly API requests. Without it they run on this thread, where they can delay heartbeats. */
  readonly startApiWorker?: (() => ApiWorker) | undefined
  readonly clock: Clock
  readonly random: Random
  readonly log: Logger
  readonly meter: Meter
}

/** One fleetd, from `createFleet`: agent, engine and API. Nothing happens until `run` is called. */
export type Fleet = {
  /** The API v1. Answers 503 until this machine is registered. */
  readonly api: Handler
  /**
   * Reads the cluster from this fleetd's watch of the registry, which is cheap and may lag a moment. Absent on agents,
   * and with `agent_view = slice`.
   */
  readonly cachedClient: FleetClient | undefined
  /** Accepts the links, streams and downloads of other machines, at `/streams`. Serve it with TLS and client certificates. */
  readonly streams: Handler
  /** The FleetLock protocol for this machine. It authenticates nobody, so serve it on loopback only. */
  readonly fleetLock: Handler
  /** Runs until the signal fires and everything has ended. */
  readonly run: (signal: AbortSignal) => Promise<void>
  /** Whether this machine is registered and the store answers. */
  readonly isServing: () => boolean
  /** The names and states of this machine's units as one line of JSON, as fleet prints it on SIGUSR1. */
  readonly dumpState: () => string
  /** Lists the members of the store, and publishes those that only this machine cannot reach. Call it when one is lost or back. */
  readonly checkStoreAccess: () => void
  /** Changes the machine's metadata, capacity or address without restarting anything. */
  readonly reconfigure: (change: Partial<Omit<FleetMachine, 'id' | 'bootId' | 'hostId'>>) => void
}

/** The numeric defaults of `FleetConfig`, which are also those of fleetd's options. */
export const fleetDefaults = { agentTtlSeconds: 5, engineIntervalMs: 2000, tokenLimit: 100 } as const

/** systemd sends no signal when a unit file is edited by hand. The agent notices after this time at the latest. */
const runtimeCacheMaxAgeMs = 60_000
/** The least time between two writes that requests for the store's state cause. Metrics are scraped day and night. */
const diskProbeEveryMs = { status: 5000, metrics: 300_000 }
/** The registry read for a list's first page is reused for later pages this long, unless the registry changes. */
const pageViewMs = 2000
/** How long an API request waits for a fleetd that has just started to register. */
const joinTimeoutMs = 2000
/** Time limit for the last writes to the store at shutdown. */
const shutdownTimeoutMs = 5000

/** Connects the parts of one fleetd. Nothing runs until `run` is called. */
export async function createFleet(options: FleetOptions): Promise<Fleet> {
  let machine = options.machine
  const base = await createContext(options, () => machine)
  const { streamPorts, memberDialer: dialer } = options
  const inventory = createDataInventory(base)
  const oneOffTasks = createOneOffTasks(base)
  const served = streamPorts && { ...streamPorts, inventory, openSession: oneOffTasks.track(streamPorts.openSession) }
  const serve = served && createStreamServer(served, base.secretSets, base.clock)
  const streams = createStreamHub({
    machine: machine.id,
    serveHere: serve,
    hasMembers: dialer !== undefined,
    clock: base.clock,
  })
  const context = {
    ...base,
    inventory,
    oneOffTasks,
    streams,
    probeMachines: createPathProber(streams, base.clock),
  }
  const { observed, registration, checkpointer, storeAccess, clock } = context
  const { startApiWorker: startWorker, version } = options
  const { config, policy, here } = context
  const { largeFiles, largeFileQuotaBytes } = context
  const agent = config.isAgent ? here.machine : undefined
  const settings = { prefix: config.prefix, policy, version, agent, largeFileQuotaBytes }
  const workers = startWorker && createWorkerPool({ ...context, probePort: options.probePort, startWorker, settings })
  const store = storeAccess && { ...options.store, list: storeAccess.list, observer: here.machine }
  // A lost machine may have been a member of the store. After this check, no command waits for its answer.
  observed.onChange(({ keys }, { machines }) => {
    const isLoss = keys.some((key) => key.kind === 'machine' && !machines.has(key.machine))
    if (isLoss && !config.isAgent) storeAccess?.check()
  })
  const lateness: Controller = {
    run: (signal) =>
      watchLateness({ limitMs: (config.agentTtlSeconds * 1000) / 16, onLate: observed.losses.wasLate, clock }, signal),
  }
  const controllers: readonly Controller[] = [
    ...agentControllers(context),
    ...(config.engineDisabled ? [] : [...leaderControllers(context), lateness]),
    context.eventWriter,
    { run: context.selfCheck.run },
    { run: context.leftoverWatch.run },
    ...(largeFiles?.controllers ?? []),
    ...(storeAccess === undefined ? [] : [{ run: storeAccess.run }]),
    ...(dialer && serve ? [{ run: (signal: AbortSignal) => keepLinks({ ...context, dialer, serve }, signal) }] : []),
  ]
  const { closeFeeds, ...apis } = createApis({ ...options, store }, context, workers)

  return {
    ...apis,
    streams: (request) =>
      largeFiles?.member && request.path.startsWith(`${largeFilesPath}/`)
        ? largeFiles.member.respondToMachine(request)
        : streams.handler(request),
    checkStoreAccess: () => storeAccess?.check(),
    fleetLock: createFleetLockHandler(context),
    isServing: registration.isCurrent,
    dumpState: () => JSON.stringify(Object.assign({}, ...controllers.map((controller) => controller.dumpState?.()))),
    reconfigure(change) {
      machine = { ...machine, ...change }
      registration.refresh()
      for (const controller of controllers) controller.onReconfigure?.()
    },
    async run(signal) {
      let isRestarting = false
      const askRestarting = async (): Promise<boolean> => {
        isRestarting = (await options.isRestarting?.()) ?? false
        return isRestarting
      }
      signal.addEventListener('abort', streams.close, { once: true })
      const services = [observed.run, registration.run]
      const failures = await runControllers(
        { controllers, services, registered: registration.registered, isRestarting: askRestarting },
        signal,
      )
      workers?.close()
      closeFeeds?.()
      await withTimeLimit(clock, shutdownTimeoutMs, (deadline) =>
        Promise.allSettled(controllers.map((controller) => controller.close?.(deadline, { isRestarting }))),
      )
      await checkpointer.flushed()
      if (failures.length > 0) throw failures[0]
    },
  }
}

export function withDefaults(config: FleetConfig = {}): ControllerConfig {
  const { prefix = defaultPrefix, agentTtlSeconds = fleetDefaults.agentTtlSeconds } = config
  const { engineIntervalMs = fleetDefaults.engineIntervalMs, tokenLimit = fleetDefaults.tokenLimit } = config
  const { isAgent = false, servesStore = false, brake = defaultBrakePolicy, drainOnStop = false } = config
  const { rebootSlots = 1, rebootsWhenRequired = false, rebootWindow = 'always' } = config
  const reboots = { rebootSlots, rebootsWhenRequired, rebootWindow }
  const seesSlice = isAgent || config.agentView === 'slice'
  const role = { isAgent, servesStore, seesSlice, engineDisabled: seesSlice || config.engineDisabled === true }
  return { ...role, ...reboots, prefix, agentTtlSeconds, engineIntervalMs, tokenLimit, brake, drainOnStop }
}

async function createContext(options: FleetOptions, machine: () => FleetMachine) {
  const { kv, units, age, version, clock, random, log, meter, policy = defaultPolicy } = options
  const config = withDefaults(options.config)
  const { isAgent, engineDisabled, seesSlice } = config
  const { id, bootId, hostId } = machine()
  const ttlMs = config.agentTtlSeconds * 1000
  const keyspace = createKeyspace(config.prefix)
  const registry = createRegistry(kv, keyspace, { isAgent })
  const events = createFleetEvents(log, meter, clock)
  const health = createStoreHealth(clock.monotonicMs, ttlMs * 0.75)
  const runtimeCache = createSystemdStateCache(units, clock, runtimeCacheMaxAgeMs)
  /** Lists the loaded units for a partial registry watch. It retries, because an omitted unit would be unloaded. */
  const loadedUnits = async (signal: AbortSignal): Promise<Iterable<string>> => {
    for (;;) {
      const runtimes = await runtimeCache.list().catch(events.agentFailed)
      if (runtimes) return runtimes.keys()
      await clock.sleep(1000, signal)
      signal.throwIfAborted()
    }
  }
  const shared = { kv, keyspace, registry, health, events, clock, random, log }
  const storeIdentity = { storeGeneration: options.storeGeneration, storeId: options.storeId }
  const observe = (slice?: typeof loadedUnits) =>
    createObservedCluster({
      ...shared,
      machine: id,
      losses: { ttlMs, deletedGraceMs: ttlMs / 3 },
      stallTimeoutMs: ttlMs,
      needsExpiry: needsExpiryOn(id, keyspace),
      loadedUnits: slice,
      storeIdentity,
    })
  const observed = observe(seesSlice ? loadedUnits : undefined)
  const names = createNameMirror({ ...shared, observed, ttlMs })
  const here = { machine: id, bootId, hostId }
  const checkpointer = await openCheckpointer(options.records ?? createMemoryCheckpointStorage(), here, log)
  const { rebooter = { refusal: 'it has no reboot command' } } = options
  const boot = { bootId, rebootRefusal: 'refusal' in rebooter ? rebooter.refusal : undefined }
  const storeAccess =
    options.store &&
    createStoreAccess({ ...options.store, onChange: (): void => registration.refresh(), clock, random })
  const selfCheck = createSelfCheck({
    units,
    checkDisk: options.checkDisk,
    clock,
    onChange(fault): void {
      if (fault === undefined) log.info('this machine can run units again')
      else
        log.warn(`this machine cannot run units, and ${fault.isLasting ? 'is drained' : 'gets no new ones'}`, {
          reason: fault.detail,
        })
      registration.refresh()
    },
  })
  const leftoverWatch = createLeftoverWatch({ units, clock, onChange: (): void => registration.refresh() })
  const registration = createRegistration({
    ...shared,
    machine: () => {
      const { publicIp, overlayNeedsIpv4, overlay, memoryPressure, resolvesNames, metadata, hostName, capacity } =
        machine()
      const abilities = { engineDisabled, isAgent, seesSlice: seesSlice || undefined }
      return {
        id,
        publicIp,
        overlayNeedsIpv4,
        overlay,
        memoryPressure,
        resolvesNames,
        metadata,
        version,
        clusterVersion: engineVersion,
        hostName,
        capacity,
        recipient: age?.machineKey.recipient,
        unreached: storeAccess?.unreached(),
        fault: selfCheck.fault(),
        leftovers: leftoverWatch.leftovers(),
        ...boot,
        ...abilities,
      }
    },
    ttlSeconds: config.agentTtlSeconds,
    checkpointer,
    observed,
    seenRevision() {
      const revision = observed.view()?.revision
      return revision && Math.max(revision, names.revision() ?? 0)
    },
  })
  const readBackupKeys = async () => parseIdentities((await options.authority?.backupKey()) ?? '')
  const openGrant = createGrantOpener(registry, id, age)
  const secretSets = createSecretSets({
    ...shared,
    storage: options.secretSetStorage,
    historyFile: options.secretHistoryFile,
    openGrant,
  })
  const currentView = async (signal: AbortSignal) => (seesSlice ? await registry.readView(signal) : observed.view())
  const largeFiles =
    options.largeFiles &&
    createLargeFiles(
      { ...shared, ...options.largeFiles, machine: id, observed, currentView },
      options.fileSetStorage?.list ?? (async () => []),
    )
  return {
    ...shared,
    largeFiles,
    largeFileQuotaBytes: options.largeFiles?.member?.quotaBytes,
    vault:
      age && !engineDisabled
        ? createVault({ ...age, machine: id, store: registry.secrets, readBackupKeys })
        : undefined,
    eventWriter: createEventWriter(shared),
    names,
    areRefreshesLogged: registration.areRefreshesLogged,
    zoneFile: options.zoneFile,
    versionFile: options.versionFile,
    shutdown: options.shutdown,
    rebooter,
    storeMembers: options.store,
    fileSetStorage: options.fileSetStorage,
    dataJobs: options.dataJobs,
    storeIdentity,
    secretSets,
    audit: options.audit,
    prober: withMaskedFailures(options.prober ?? (async () => 'this fleetd cannot run health checks'), secretSets),
    config,
    machine,
    here,
    policy,
    units,
    observed,
    observeAll: () => observe(),
    registration,
    storeAccess,
    selfCheck,
    leftoverWatch,
    runtimeCache,
    checkpointer,
  }
}

function createApis(
  options: FleetOptions,
  context: Awaited<ReturnType<typeof createContext>> & Pick<ApiContext, 'streams' | 'probeMachines'>,
  workers: WorkerPool | undefined,
): Pick<Fleet, 'api' | 'cachedClient'> & { readonly closeFeeds: (() => void) | undefined } {
  const { config, here, registry, observed, registration, clock } = context
  let pageView: { readonly view: ClusterView; readonly readMs: number } | undefined
  let lastSeenAccess: AccessRules | undefined
  const usageRecorder = config.isAgent
    ? undefined
    : createUsageRecorder({ registry, nowMs: clock.nowMs }, context.events.credentialUseNotRecorded)
  observed.onChange((_, view) => {
    pageView = undefined
    lastSeenAccess = view.records.access.get('')
  })
  const readView = async (page: number, signal: AbortSignal): Promise<ClusterView> => {
    if (page > 1 && pageView !== undefined && clock.monotonicMs() - pageView.readMs < pageViewMs) return pageView.view
    const view = await registry.readView(signal)
    pageView = { view, readMs: clock.monotonicMs() }
    return view
  }
  const role = { agent: config.isAgent ? here.machine : undefined, isServing: registration.isCurrent }
  const clusterName = (): string =>
    options.config?.clusterName || /\.(.+)$/.exec(context.machine().hostName ?? '')?.[1] || 'fleet'
  const optionsWith = (cache: ObservedCluster) => ({
    ...options,
    ...context,
    ...role,
    observed: cache,
    largeFiles: context.largeFiles?.member,
    brakePolicy: config.brake,
    unconfirmedMachines: (view = cache.view()) =>
      missingMachines(view).filter((id) => cache.lossConfirmedAtMs(id, view) > clock.monotonicMs()),
    machine: here.machine,
    clusterName,
  })
  const createFeeds = (cache: ObservedCluster): Feeds => ({
    changes: createChangeFeed(cache, clock),
    details: createDetailFeed(optionsWith(cache)),
  })
  const lasting = (feeds: Feeds) => ({ open: async () => feeds, close: undefined })
  const onFailure = (error: unknown): void =>
    context.events.apiFailed(error, { method: 'GET', path: '/fleet/v1/watch' })
  const feeds = config.seesSlice
    ? createOnDemandFeeds({ observe: context.observeAll, createFeeds, onFailure, clock })
    : lasting(createFeeds(observed))
  const apiOptions: ApiContext = {
    ...optionsWith(observed),
    readView,
    readUsage: context.streams && createUsageReader(context.streams, clock),
    tokenLimit: config.tokenLimit,
    nowMs: clock.nowMs,
    recordEvent: config.isAgent ? undefined : context.eventWriter.record,
    openFeeds: feeds.open,
    describeServer: () => ({ cluster: clusterName(), hostName: context.machine().hostName }),
    logins: createRegistryLoginLimiter(registry, clock),
    readAccess: createAccessReader(registry),
    usageRecorder,
    startDiskProbe: createDiskProbeStarter(options.store, diskProbeEveryMs.status, clock),
    lastSeenAccess: () => lastSeenAccess,
    hasStoreMoved: () => observed.view()?.engineVersion === pausingEngineVersions.moved,
    trouble: registration.lastError,
  }
  const answer = createApi(apiOptions, workers)
  // With socket activation, the request that starts fleetd waits for the registration and does not get a 503.
  const api: Handler = async (request) => {
    const untilMs = clock.monotonicMs() + joinTimeoutMs
    const isJoining = (): boolean => registration.registrationStatus() === 'joining' && clock.monotonicMs() < untilMs
    while (!pathsServedWithoutStore.includes(request.path) && isJoining() && !request.signal.aborted)
      await clock.sleep(50, request.signal)
    return await answer(request)
  }
  const startDiskProbe = createDiskProbeStarter(options.store, diskProbeEveryMs.metrics, clock)
  const cachedClient = config.seesSlice ? undefined : createCachedClient({ ...apiOptions, startDiskProbe }, observed)
  return { api, cachedClient, closeFeeds: feeds.close }
}
