/**
 * The whole server of one member: log, threads, store, API and listeners. They start in the order in which they need
 * each other, and close in reverse. It listens for clients only when the store is ready.
 */

import { randomBytes, randomInt } from 'node:crypto'
import { setMaxListeners } from 'node:events'
import { existsSync } from 'node:fs'
import { Worker } from 'node:worker_threads'
import {
  type AllowedHostsAndOrigins,
  createRefusedConnectionLog,
  type ExchangeLimits,
  type Http2Acceptor,
  type HttpListener,
  type ListenAddress,
  type RefusedConnectionLog,
  renderListenAddress,
  type ServerTls,
  serveExchanges,
} from '@cluster/http'
import type { Kv } from '@cluster/kv'
import {
  byteStringOf,
  type Clock,
  createHandle,
  describeError,
  type Handle,
  type Logger,
  type Meter,
  silentLogger,
  silentMeter,
  systemClock,
} from '@cluster/prelude'
import {
  applySnapshotLimitDefaults,
  assertQuorumIsLost,
  createForceNewClusterMarker,
  defaultTiming,
  dialTlsOf,
  type ElectionTiming,
  encodeInitialMembers,
  entryBytesMaxForSegment,
  openPipeline,
  type PeerListenerOptions,
  proposalTimeoutMsFor,
  randomLogIncarnationId,
  type SnapshotLimits,
  systemTimers,
  type WritePipeline,
} from '@cluster/replica/internal'
import { openSnapshots } from '@cluster/wal'
import { createAuthorizer } from './auth/authorizer.ts'
import { createBlockingHasher } from './auth/bcrypt-hasher.ts'
import type { ClientAccessFilter } from './auth/gate.ts'
import { createPasswordChecker, type PasswordHasher } from './auth/passwords.ts'
import { createWorkerHasher } from './auth/passwords-thread.ts'
import { createAuthRecords } from './auth/records.ts'
import { changeV3Auth, createV3AuthReader, root } from './auth/v3-state.ts'
import { bootstrap, deriveInitialMembers, deriveMemberAndClusterId, type MemberSettings } from './bootstrap.ts'
import { bufferLatin1Codec } from './buffer-latin1.ts'
import { defaultMember } from './defaults.ts'
import { createEmbeddedKv } from './embedded.ts'
import { KvServerError } from './errors.ts'
import { countLeaderChanges, createStateMetrics, withEtcdNames } from './etcd-metrics.ts'
import type { RouteHandler } from './http/api-ports.ts'
import { createClientApiHandler, onlyMetricsAndProbes } from './http/handler.ts'
import type { LogLevel } from './http/local-log.ts'
import type { ExpvarProcessInfo } from './http/member-info.ts'
import type { MetricsText } from './http/metrics.ts'
import { respondNotFound } from './http/plain-answers.ts'
import { createStartingHandler } from './http/starting.ts'
import { createLoopDelay } from './loop-delay.ts'
import type { Replica } from './replica/replica.ts'
import { type RunningReplica, startStoreReplica } from './replica/store-replica.ts'
import { createAuthHandler } from './v2/auth.ts'
import { createAuthHandlerDeps } from './v2/auth-context.ts'
import { resetRootPassword } from './v2/auth-users.ts'
import { createMembersHandler } from './v2/members.ts'
import type { V3Api } from './v3/api.ts'
import { startAutoCompaction } from './v3/auto-compaction.ts'
import { type V3Options, v3SettingsOf } from './v3/settings.ts'

/** The options of `openServer`. Only `directory` and `listen` are required. */
export type ServerOptions = {
  /** The data directory, created if missing. Its parent must exist. */
  readonly directory: string
  /** Where to listen; may be empty: then the store is only for this process. */
  readonly listen: readonly {
    readonly address: ListenAddress
    readonly tls?: ServerTls | undefined
    /** With `tls`: also serves clients without TLS, who then need no certificate. */
    readonly acceptsPlain?: boolean | undefined
    /** Default: both protocols are served. */
    readonly only?: 'grpc' | 'http' | undefined
  }[]
  /** Default: name `default`, etcd's default peer URLs and token, client URLs as listened on. */
  readonly member?: Partial<MemberSettings> | undefined
  /** Where to listen for other members. Without it, the cluster cannot have more than this member. */
  readonly peerPort?: PeerListenerOptions | undefined
  /** Aborts the start, which may wait a long time for the other members. Once the server is open, use `close`. */
  readonly signal?: AbortSignal | undefined
  /** Refuses membership changes that would leave fewer started members than a quorum. Default: false. */
  readonly isStrictReconfiguration?: boolean | undefined
  readonly timing?: ElectionTiming | undefined
  /**
   * `workers`: consensus and the log each run in a worker thread. `none`: everything runs in this thread, and each disk
   * flush blocks the event loop. Default: `workers` if the worker file is found; otherwise `none`, which is logged.
   */
  readonly threads?: 'workers' | 'none' | undefined
  /** The compiled script for worker threads. Default: `worker.js` next to this module. Bundled apps must set it. */
  readonly workerFile?: string | URL | undefined
  readonly snapshots?: Partial<SnapshotLimits> & { readonly keep?: number }
  /** Size of the log's segments, default 64 MiB. */
  readonly segmentSizeBytes?: number | undefined
  /** How long a write waits at most for its commit, default 7 s: etcd's 5 s + 2 × election timeout. */
  readonly proposalTimeoutMs?: number | undefined
  /** Sets root's password before any client is served, to recover from a lost password. */
  readonly newRootPassword?: string | undefined
  /** False: the routes below `/v2` answer 404, and only the v3 API is served. Default: true. */
  readonly servesV2?: boolean | undefined
  /** False: the JSON gateway below `/v3` answers 404. Default: true. */
  readonly servesGateway?: boolean | undefined
  /** Whether v2 takes writes without a password or certificate while only v3 has authentication. Default: false. */
  readonly allowsAnonymousV2Writes?: boolean | undefined
  /** Allowed CORS origins; `*` allows all. Default: none. */
  readonly corsOrigins?: readonly string[] | undefined
  /** Extra names allowed in the `Host` header. Hosts of the client URLs, IP addresses and localhost always are. */
  readonly access?: Omit<AllowedHostsAndOrigins, 'origins'> | undefined
  /** Restricts what some clients may access, for example by their certificates. Default: no restriction. */
  readonly gate?: ClientAccessFilter | undefined
  readonly limits?: ExchangeLimits | undefined
  readonly log?: Logger | undefined
  readonly meter?: Meter | undefined
  /** Adds those of etcd's `etcd_debugging_` gauges whose names `promtool check metrics` rejects. Default: false. */
  readonly hasDebuggingGauges?: boolean | undefined
  readonly clock?: Pick<Clock, 'nowMs' | 'monotonicMs'> | undefined
  /** Renders the body of `/metrics`. By default it is empty. */
  readonly renderMetrics?: () => Promise<MetricsText>
  /** The states of all members as this one sees them, as JSON values, for `/status?members`. By default there are none. */
  readonly readMemberStates?: (() => Promise<readonly unknown[]>) | undefined
  /** Called when a client changes the log level through the HTTP API. */
  readonly setLogLevel?: (level: LogLevel) => void
  readonly processFacts?: ExpvarProcessInfo | undefined
  readonly v3?: V3Options | undefined
  /** Further listeners that serve only `/metrics`, `/health`, `/livez` and `/readyz`. They open first, without a quorum. */
  readonly listenMetrics?: ServerOptions['listen'] | undefined
  /**
   * Called once when the store has failed: a thread died, or the log is broken. Nothing is acknowledged any more; end
   * the process, after `close`.
   */
  readonly onFatal?: ((error: Error) => void) | undefined
  /** Called when the log has been read, before the wait for a majority. An exception fails the start. */
  readonly onRecovered?: ((replica: Replica) => void) | undefined
}

/**
 * A running server. `close` waits up to `graceMs` (default 1000) for pending requests and writes, then closes the log
 * and ends the threads.
 */
export interface Server extends Handle<[graceMs?: number]> {
  readonly replica: Replica
  /** The last entry in the snapshot from which this member started; 0 if it had none. */
  readonly restoredIndex: number
  /** Direct access to the store from this process, without HTTP. Its reads are linearizable. */
  readonly kv: Kv
  /** As `kv`, but its reads and watches use this member's copy, which may lag behind. */
  readonly localKv: Kv
  /** The handlers of the v3 API. Their code is loaded at the first call. */
  readonly v3: () => Promise<V3Api>
  /** In the order of `listen`, then of `listenMetrics`. */
  readonly listeners: readonly HttpListener[]
  /** Writes a snapshot now, and waits until it is durable. */
  readonly snapshot: () => Promise<void>
}

/**
 * Opens the data directory, restores the store, publishes the member and starts listening.
 *
 * @throws WalError when the log cannot be opened (`wal/in-use`, `wal/corrupt`, `wal/not-a-log`, …); KvServerError;
 *   HttpError when an address cannot be listened on. Everything that was opened is closed first.
 */
export async function openServer(given: ServerOptions): Promise<Server> {
  const { log = silentLogger, meter = silentMeter, clock = systemClock, onFatal = () => undefined } = given
  const options = { ...given, threads: given.threads ?? usualThreads(given, log) }
  const closed = new AbortController()
  // Every watch adds a listener, and Node warns of a leak above ten.
  setMaxListeners(0, closed.signal)
  let failure: Error | undefined
  const loopDelay = createLoopDelay()
  const closers: (() => PromiseLike<void> | void)[] = [loopDelay.stop]
  /** Runs every closer, even if some fail. */
  const closeAll = async (): Promise<void> => {
    const failures: unknown[] = []
    for (const close of closers.splice(0).reverse()) {
      try {
        await close()
      } catch (error) {
        failures.push(error)
      }
    }
    if (failures.length > 0) throw failures[0]
  }
  try {
    const { keep, ...limits } = options.snapshots ?? {}
    const entryBytesMax = entryBytesMaxForSegment(options.segmentSizeBytes ?? 64 * 1024 * 1024)
    const access = accessOf(options)
    let probed = createStartingHandler(meter, options.renderMetrics ?? noMetrics)
    const metricsListeners: HttpListener[] = []
    for (const { address, tls } of options.listenMetrics ?? []) {
      const probes = onlyMetricsAndProbes((exchange) => probed(exchange))
      const listener = await serveExchanges(probes, { listen: address, tls, access, log })
      metricsListeners.push(listener)
      closers.push(() => listener.close(0))
    }
    const pipeline = await pipelineOf(options, clock, log)
    let updateMetrics: (() => void) | undefined
    const replica: RunningReplica = await startStoreReplica({
      pipeline,
      snapshots: openSnapshots({ directory: options.directory, keep }),
      clock,
      timers: systemTimers,
      log,
      meter: withEtcdNames(meter),
      // The program may also show the meter at an address of its own.
      measure: () => updateMetrics?.(),
      onLeaderChange: countLeaderChanges(meter),
      directory: options.directory,
      snapshotLimits: applySnapshotLimitDefaults(limits),
      entryBytesMax,
      quotaBytes: options.v3?.quotaBytes,
      txnOperationsMax: options.v3?.txnOperationsMax,
      codec: bufferLatin1Codec,
      storeOptions: { codec: bufferLatin1Codec, hashSeed: randomInt(2 ** 32) },
      configured: { ...defaultMember, ...options.member },
      isForcedNewCluster: options.member?.isForcedNewCluster,
      forceMarker: createForceNewClusterMarker(options.directory),
      beforeForcing: (view, lastIndex) =>
        assertQuorumIsLost(view, lastIndex, options.peerPort && dialTlsOf(options.peerPort)),
      membershipPolicy: { isStrict: options.isStrictReconfiguration, isStandalone: options.peerPort === undefined },
      proposalTimeoutMs: options.proposalTimeoutMs ?? proposalTimeoutMsFor(),
      signal: options.signal,
      loopDelaySeconds: loopDelay.takeSeconds,
      onRecovered: options.onRecovered,
      onFatal: (error) => {
        failure = error
        closed.abort()
        onFatal(error)
      },
    })
    let graceMs = 1000
    closers.push(() => replica.close(graceMs))
    const addresses = options.listen.map(({ address, tls }) => urlOf(address, tls !== undefined))
    await bootstrap(replica, { ...defaultMember, clientUrls: addresses, ...options.member }, options.signal, log)
    const refusals = createRefusedConnectionLog(log, () =>
      options.listen.map(({ address }) => renderListenAddress(address)).join(', '),
    )
    closers.push(refusals.stop)
    const hasher = openHasher(options, (close) => closers.push(close))
    const { handler, resetRoot, loadV3, updateStateMetrics } = assembleHandler(
      options,
      replica,
      hasher,
      refusals,
      closed.signal,
    )
    updateMetrics = updateStateMetrics
    const autoCompaction = options.v3?.autoCompaction
    if (autoCompaction !== undefined) closers.push(startAutoCompaction(autoCompaction, replica, systemTimers, log))
    if (options.newRootPassword !== undefined) await resetRoot(options.newRootPassword)
    const listeners: HttpListener[] = []
    // Close the listeners in parallel, so that each gets the whole grace period.
    closers.push(async () => {
      await Promise.all(listeners.map((listener) => listener.close(graceMs)))
    })
    const http2: Http2Acceptor = async (handover) => (await loadV3()).acceptHttp2(handover)
    for (const { address: listen, only, ...security } of options.listen) {
      const shared = { listen, ...security, access, log, limits: options.limits ?? {} }
      const serve = only === 'grpc' ? respondNotFound : handler
      listeners.push(await serveExchanges(serve, { ...shared, http2: only === 'http' ? undefined : http2 }))
    }
    probed = handler
    const close = (withinMs = 1000): Promise<void> => {
      graceMs = withinMs
      closed.abort()
      return closeAll()
    }
    return {
      replica,
      restoredIndex: replica.opened.snapshot?.index ?? 0,
      // fleetd closes and reopens its member while its loops run, so to them a closed member is an outage.
      ...createEmbeddedKv({
        replica,
        closed: closed.signal,
        closedCode: 'kv/unavailable',
        failure: () => failure,
        entryBytesMax,
      }),
      v3: loadV3,
      listeners: [...listeners, ...metricsListeners],
      snapshot: () => replica.snapshot(),
      ...createHandle(close),
    }
  } catch (error) {
    closed.abort()
    // Errors during cleanup are dropped, so that the caller sees why the start failed.
    await closeAll().catch(() => undefined)
    throw error
  }
}

/** The hosts of the member's client URLs are always allowed. */
function accessOf({ access, corsOrigins = [], member }: ServerOptions): AllowedHostsAndOrigins {
  const advertised = (member?.clientUrls ?? []).flatMap((url) => (URL.canParse(url) ? [new URL(url).hostname] : []))
  return {
    settings: { hosts: 'access.hosts', origins: 'corsOrigins' },
    ...access,
    hosts: [...(access?.hosts ?? []), ...advertised],
    origins: corsOrigins,
  }
}

function pipelineOf(options: ServerOptions, clock: Pick<Clock, 'monotonicMs'>, log: Logger): Promise<WritePipeline> {
  const { directory, segmentSizeBytes } = options
  const member: MemberSettings = { ...defaultMember, clientUrls: [], ...options.member }
  const identity = { ...deriveMemberAndClusterId(member), extra: randomLogIncarnationId() }
  const founding = member.joins === undefined ? encodeInitialMembers(deriveInitialMembers(member)) : null
  const configured = { own: member.peerUrls, all: member.founders?.flat() ?? [] }
  return openPipeline({
    workerFile: options.threads === 'none' ? undefined : workerFileOf(options),
    log: { directory, identity, segmentSizeBytes },
    monotonicMs: clock.monotonicMs,
    founding,
    peerPort: options.peerPort && { ...options.peerPort, members: member.joins?.members, configured, directory },
    timing: options.timing,
    say: (text) => log.info(text),
  })
}

/** Falls back to one thread if the worker file is missing, as when the program runs from source or from a bundle. */
function usualThreads({ workerFile }: ServerOptions, log: Logger): 'workers' | 'none' {
  if (workerFile !== undefined || existsSync(workerBesideThis() ?? '')) return 'workers'
  log.warn('the store runs in the main thread: its worker file was not found', { hint: workerHint })
  return 'none'
}

function workerFileOf({ workerFile = workerBesideThis() }: ServerOptions): string | URL {
  if (workerFile !== undefined && existsSync(workerFile)) return workerFile
  const message = `the store has no worker to start its threads from: ${workerFile ?? 'a bundle'}`
  throw new KvServerError('kv-server/no-worker', message, { hint: `${workerHint}, or threads: 'none'` })
}

/** Undefined in a CommonJS bundle, which has no `import.meta.url`. */
const workerBesideThis = (): URL | undefined =>
  import.meta.url === undefined ? undefined : new URL('./worker.js', import.meta.url)

const workerHint = 'build @cluster/kv-server/worker as a file of its own and give its path as workerFile'

function assembleHandler(
  options: ServerOptions,
  replica: Replica,
  hasher: PasswordHasher,
  refusals: RefusedConnectionLog,
  closed: AbortSignal,
) {
  const {
    log = silentLogger,
    meter = silentMeter,
    clock = systemClock,
    renderMetrics = noMetrics,
    corsOrigins,
  } = options
  const onFailure = (error: unknown): void => log.error('request failed', { reason: describeError(error).join('; ') })
  const records = createAuthRecords(replica.store)
  const passwords = createPasswordChecker({
    hasher,
    digestKey: randomBytes(32),
    onRefusal: (finding, address) =>
      refusals.add(finding === 'wrong' ? 'wrong password' : 'too many wrong passwords at once', address),
    onFailure,
  })
  const readV3Auth = createV3AuthReader(replica.store)
  const { allowsAnonymousV2Writes } = options
  const authorizer = createAuthorizer({ replica, records, passwords, readV3Auth, allowsAnonymousV2Writes })
  let v3: Promise<V3Api> | undefined
  const loadV3 = (): Promise<V3Api> => {
    v3 ??= import('./v3/api.ts').then(({ createV3Api }) =>
      createV3Api({
        replica,
        gate: options.gate,
        v2Auth: records,
        readState: readV3Auth,
        passwords,
        hasher,
        settings: v3SettingsOf(options.v3),
        electionMs: (options.timing ?? defaultTiming).electionMs,
        closed,
        timers: systemTimers,
        monotonicMs: clock.monotonicMs,
        log,
        meter,
      }),
    )
    return v3
  }
  const gateway: RouteHandler = (exchange, path, query) =>
    void loadV3().then(
      ({ gateway }) => gateway(exchange, path, query),
      (error) => {
        onFailure(error)
        exchange.respond(500, '', '')
      },
    )
  const updateStateMetrics = createStateMetrics(meter, replica, options)
  const handler = createClientApiHandler({
    replica,
    authorizer,
    gate: options.gate,
    servesV2: options.servesV2,
    members: createMembersHandler({ replica, authorizer, onFailure }),
    auth: createAuthHandler({ replica, authorizer, records, hasher, onFailure }),
    gateway: options.servesGateway === false ? undefined : gateway,
    name: byteStringOf(options.member?.name ?? defaultMember.name),
    renderMetrics: async () => {
      updateStateMetrics()
      await v3?.then(({ flushMetrics }) => flushMetrics())
      return renderMetrics()
    },
    meter,
    readMemberStates: options.readMemberStates,
    setLogLevel: options.setLogLevel ?? (() => undefined),
    processFacts: options.processFacts ?? noFacts,
    // A long election timeout means a slow network, on which a healthy cluster needs longer too.
    healthTimeoutMs: Math.max(1000, options.timing?.electionMs ?? 0),
    corsOrigins,
  })
  const resetRoot = async (password: string): Promise<void> => {
    const isReset = await resetRootPassword(createAuthHandlerDeps(replica, records, hasher), byteStringOf(password))
    const v3Root = readV3Auth().users.get(root)
    if (v3Root !== undefined) {
      const hash = await hasher.hash(byteStringOf(password))
      await changeV3Auth(replica, ({ users }) => void users.set(root, { ...v3Root, hash }))
    }
    log.warn(
      isReset || v3Root !== undefined
        ? 'the password of root was reset'
        : 'no password was reset: there is no user root',
    )
  }
  return { handler, resetRoot, loadV3, updateStateMetrics }
}

function openHasher(options: ServerOptions, onClose: (close: () => PromiseLike<void> | void) => void): PasswordHasher {
  if (options.threads === 'none') return createBlockingHasher()
  const file = workerFileOf(options)
  const spawn = (): Worker => new Worker(file, { workerData: { role: 'passwords' }, name: 'passwords', execArgv: [] })
  const hasher = createWorkerHasher({ spawn })
  onClose(() => hasher.close())
  return hasher
}

const noMetrics = (): Promise<MetricsText> => Promise.resolve({ contentType: 'text/plain; version=0.0.4', text: '' })
const noFacts: ExpvarProcessInfo = { commandLine: [], fileDescriptorsMax: 0, memory: () => ({}) }

function urlOf(address: ListenAddress, isTls: boolean): string {
  if (address.kind !== 'tcp') return ''
  const host = address.host.includes(':') ? `[${address.host}]` : address.host
  return `${isTls ? 'https' : 'http'}://${host}:${address.port}`
}
