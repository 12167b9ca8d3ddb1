/** From configuration to a running daemon: adapters are made, handed to the service, and closed in reverse. */
import { readFile } from 'node:fs/promises'
import { hostname } from 'node:os'
import { dirname, join } from 'node:path'
import { createNotifier, createProcessMetrics, type DaemonContext, DaemonError, type Metrics } from '@cluster/daemon'
import { findPublicIp, isRestarting } from '@cluster/daemon/system'
import {
  checkListener,
  createFleet,
  createKeyspace,
  type Fleet,
  type FleetMachine,
  type StoreMembers,
} from '@cluster/fleet'
import {
  type BrowserAccess,
  followTlsFiles,
  HttpError,
  inheritedSockets,
  type ListenAddress,
  machineCrlFile,
  parseListenAddress,
  renderListenAddress,
  type ServerTls,
  serve,
  tlsWarnings,
} from '@cluster/http'
import type { Kv } from '@cluster/kv'
import { connectEtcd } from '@cluster/kv-client'
import { describeError, type Logger } from '@cluster/prelude'
import { systemClock, systemRandom } from '@cluster/prelude/system'
import { readProcessJournal } from '@cluster/supervisor'
import { openDbusUnitManager, readBootId, readJournal, stopOrphanedContainers } from '@cluster/systemd'
import type { JournalEntry, UnitManager } from '@cluster/unit-manager'
import { createAuditLog } from './audit-log.ts'
import { brakeOf, type FleetdConfig, probeMsOf } from './config.ts'
import { createJoinPort, type JoinPortOptions } from './join-port.ts'
import { chooseMachineId } from './machine-id.ts'
import { isOnlyAgent } from './machine-role.ts'
import { openProcessUnits } from './process-units.ts'
import { createRecordFile } from './record-file.ts'
import { choosePeer, type StorePeers } from './store-peers.ts'
import type { Trust } from './trust.ts'
import { version } from './version.ts'

/** What the process is given by its parent. */
export type ProcessInput = {
  readonly environment: Readonly<Record<string, string | undefined>>
  readonly pid: number
  /** Where the built files of the program lie. */
  readonly programFolder: string
}

const defaultListener: ListenAddress = { kind: 'unix', path: '/run/fleet.sock', mode: 0o660 }

/** An address, and whether TLS is spoken there. */
export type FleetdListener = ListenAddress & { readonly isSecure?: true }

type ListenerConfig = Pick<FleetdConfig, 'insecureAllowNetwork'> &
  Partial<Pick<FleetdConfig, 'apiCertfile' | 'apiCafile'>>

/**
 * Where to listen: sockets from systemd and what the configuration names; without either, /run/fleet.sock.
 *
 * @throws HttpError `http/invalid-address`
 * @throws FleetError `fleet/insecure-listener`
 */
export function chooseListeners(
  { listen, ...config }: ListenerConfig & Pick<FleetdConfig, 'listen'>,
  { environment, pid }: Pick<ProcessInput, 'environment' | 'pid'>,
): readonly FleetdListener[] {
  const configured = listen.map((text) => parseListener('listen', text, config))
  const chosen = [...inheritedSockets(environment, pid), ...configured]
  return chosen.length === 0 ? [defaultListener] : chosen
}

/**
 * Where the embedded store serves its API, if anywhere. It has no users until somebody makes them, so it is held to the
 * same rule as our own API.
 *
 * @throws HttpError `http/invalid-address`
 * @throws FleetError `fleet/insecure-listener`
 */
export const chooseStoreListener = ({
  storeListen,
  ...config
}: ListenerConfig & Pick<FleetdConfig, 'storeListen'>): FleetdListener | undefined =>
  storeListen === '' ? undefined : parseListener('store_listen', storeListen, config)

function parseListener(
  option: string,
  text: string,
  { insecureAllowNetwork, apiCertfile = '', apiCafile = '' }: ListenerConfig,
): FleetdListener {
  const invalid = (reason: string, hint: string): HttpError =>
    new HttpError('http/invalid-address', `${option}: ${JSON.stringify(text)}: ${reason}`, { hint })
  const [, scheme, place = text] = /^(https?):\/\/([^/]*)\/?$/.exec(text) ?? []
  const address = parseListenAddress(place)
  if (!address.ok)
    throw invalid(address.error.reason, 'expected 127.0.0.1:49153, https://10.0.0.1:49153 or unix:///run/fleet.sock')
  const isSecure = scheme === 'https'
  if (isSecure && apiCertfile === '')
    throw invalid('there is no certificate for it', 'set api_certfile and api_keyfile')
  // On the network, everybody has to say who he is: to the API by a certificate or a secret, to the store by a certificate.
  const isGuarded = isSecure && (['listen', 'join_listen'].includes(option) || apiCafile !== '')
  if (!insecureAllowNetwork && !isGuarded) checkListener(address.value)
  return isSecure ? { ...address.value, isSecure } : address.value
}

/**
 * The stores of several fleetd as one. Whoever reaches this port can change the cluster, so it is held to the same rule as the API.
 *
 * @throws HttpError `http/invalid-address`
 * @throws FleetError `fleet/insecure-listener`; DaemonError `daemon/bad-config`
 */
async function storePeersOf(config: FleetdConfig): Promise<StorePeers> {
  const chosen = choosePeer(config)
  const { isSecure, ...listen } = parseListener('peers', chosen.own, config)
  // Whoever gets in has the whole cluster: agents and people have certificates of the same authority.
  const tls = isSecure === true ? { ...(await listenerTls(config)), allowedClients: 'peers' as const } : undefined
  return { ...chosen, listen, tls, onlyJoins: config.storeJoins }
}

const listenerTls = ({ apiCertfile, apiKeyfile, apiCafile, apiCrlfile }: FleetdConfig): Promise<ServerTls> =>
  followTlsFiles({
    certFile: unlessEmpty(apiCertfile),
    keyFile: unlessEmpty(apiKeyfile),
    caFile: unlessEmpty(apiCafile),
    crlFile: unlessEmpty(apiCrlfile),
  })

/** By what clients ask over https, as far as the listeners tell. */
const dialledNames = (listeners: readonly FleetdListener[]): readonly string[] =>
  listeners.flatMap((one) =>
    one.isSecure === true && one.kind === 'tcp' && !['0.0.0.0', '::'].includes(one.host) ? [one.host] : [],
  )

/** Neither the API nor the store of this process has anything for web pages. */
const accessOf = ({ hostWhitelist }: Pick<FleetdConfig, 'hostWhitelist'>): BrowserAccess => ({
  hosts: hostWhitelist,
  hostsEverywhere: hostWhitelist.length > 0,
  settings: { hosts: 'host_whitelist' },
})

/** Runs fleetd until the context's signal fires. Returns what SIGHUP may change. */
export async function composeFleetd(
  given: FleetdConfig,
  context: DaemonContext,
  process: ProcessInput,
  log: Logger,
): Promise<{ readonly fleet: Fleet; readonly ended: Promise<void> }> {
  const { signal, onClose } = context
  const clock = systemClock
  const random = systemRandom
  // Its code is loaded only where it is used.
  const config = given.trustDir === '' ? given : (await import('./trust.ts')).withTrustFiles(given)
  const listeners = chooseListeners(config, process)
  const [id, bootId] = await Promise.all([chooseMachineId(config), readBootId()])
  const metrics = createProcessMetrics()
  const audit = config.auditLog === '' ? undefined : createAuditLog(config.auditLog, clock, log)
  const { trustDir: directory, certificateLife: lifetimeMs } = config
  const trust =
    directory === ''
      ? undefined
      : await (await import('./trust.ts')).openTrust({ directory, machine: id, lifetimeMs, clock, random, log })
  const isAgent = await isOnlyAgent(config)
  // Before the store: one that waits for its other members may wait for their certificates.
  if (config.joinListen !== '') await openJoinPort(config, trust, { audit, onClose, log })

  const units = await openUnits(config, id, process, log)
  onClose('units', async () => units[Symbol.asyncDispose]())
  const opening = openKv(config, id, { ...context, audit }, process, metrics, log)
  const [store] = await Promise.all([opening, trust?.renewUntil(opening)])
  const { kv, failed } = store

  const fleet = await createFleet({
    kv,
    units,
    machine: { id, bootId, ...(await describeMachine(config)) },
    version,
    config: {
      prefix: config.etcdKeyPrefix,
      agentTtlSeconds: config.agentTtl / 1000,
      engineIntervalMs: config.engineReconcileInterval * 1000,
      engineDisabled: config.disableEngine,
      isAgent,
      agentView: config.agentView,
      tokenLimit: config.tokenLimit,
      brake: brakeOf(config),
      drainOnStop: config.drainOnStop,
    },
    isRestarting,
    records: createRecordFile(recordPath(config)),
    store: store.members,
    certificates:
      trust &&
      (await import('./machine-certificates.ts')).machineCertificates({
        kv,
        keyspace: createKeyspace(config.etcdKeyPrefix),
        machine: id,
        files: trust.files,
        lifetimeMs,
        clock,
      }),
    readLog: (query) => readLog(config, query),
    audit,
    metricsText: metrics.text,
    clock,
    random,
    log,
    meter: metrics.meter,
  })
  if (listeners.some(({ isSecure }) => isSecure)) {
    const files = { certFile: config.apiCertfile, keyFile: config.apiKeyfile }
    for (const warning of await tlsWarnings(files, dialledNames(listeners), clock.nowMs())) log.warn(warning)
  }
  for (const { isSecure, ...listen } of listeners) {
    // The authority in trust_dir makes no certificates for people: they come with a token or a password.
    const clientAuth: ServerTls['clientAuth'] = given.apiCafile === '' ? 'optional' : 'required'
    const tls = isSecure === true ? { ...(await listenerTls(config)), clientAuth } : undefined
    const listener = await serve(fleet.api, { listen, tls, access: accessOf(config), log })
    onClose(`listener ${renderListenAddress(listen)}`, () => listener.close(1000))
    log.info('the API listens', { address: tls === undefined ? renderListenAddress(listener.address) : listener.url })
  }
  const overlay =
    config.overlay === 'none'
      ? undefined
      : startOverlay(config, process.programFolder, { ...store, isAgent }, metrics, log, signal)
  const trusted = trust?.run(kv, createKeyspace(config.etcdKeyPrefix), signal)
  if (config.unitManager !== 'process') {
    stopOrphanedContainers({ bootId, clock, log }, signal).catch((error: unknown) =>
      log.warn('containers that came back without their units cannot be ended', {
        error: describeError(error).join(': '),
      }),
    )
  }
  const notifier = createNotifier({ environment: process.environment, pid: process.pid, clock, log })
  await notifier.ready(`machine ${id}`)
  signal.addEventListener('abort', () => void notifier.stopping(), { once: true })
  const alive = notifier.keepAlive(signal)
  return {
    fleet,
    ended: Promise.race([Promise.all([fleet.run(signal), alive, overlay, trusted]).then(() => undefined), failed]),
  }
}

/** @throws DaemonError `daemon/bad-config` when the authority is elsewhere */
async function openJoinPort(
  config: FleetdConfig,
  trust: Trust | undefined,
  { audit, onClose, log }: Pick<JoinPortOptions, 'audit'> & Pick<DaemonContext, 'onClose'> & { readonly log: Logger },
): Promise<void> {
  const { isSecure, ...listen } = parseListener('join_listen', config.joinListen, config)
  if (trust?.authority === undefined || isSecure !== true) {
    const why = isSecure === true ? `the authority is not in ${config.trustDir}` : 'it does not begin with https://'
    throw new DaemonError('daemon/bad-config', `join_listen cannot be used: ${why}`, {
      hint: 'machines join where "fleetctl cluster init" was run; remove join_listen elsewhere',
    })
  }
  const store = chooseStoreListener(config)
  const urls = (await publishedUrls(store, config)) ?? [config.storeListen]
  const { authority, files } = trust
  const readTrusted = async () => ({
    authorities: await readFile(files.caFile, 'utf8'),
    revoked: await readFile(files.crlFile, 'utf8'),
  })
  const handler = createJoinPort({ authority, readTrusted, store: urls, lifetimeMs: config.certificateLife, audit })
  const tls = { ...(await listenerTls(config)), clientAuth: 'none' as const }
  const listener = await serve(handler, { listen, tls, access: accessOf(config), log })
  onClose('join port', () => listener.close(1000))
  log.info('machines can join', { address: listener.url })
}

/** Runs beside fleet, over the same store, until the signal fires. */
async function startOverlay(
  config: FleetdConfig,
  programFolder: string,
  { kv, addresses, isAgent }: OpenedKv & { readonly isAgent: boolean },
  metrics: Metrics,
  log: Logger,
  signal: AbortSignal,
): Promise<void> {
  // Its code is loaded only where it is used.
  const { runOverlay } = await import('./overlay.ts')
  return runOverlay(
    config,
    { kv, isAgent, storeAddresses: addresses, programFolder, log, meter: metrics.meter },
    signal,
  )
}

/** What a crash must not forget lies beside the units, wherever those are kept. */
const recordPath = ({ unitManager, processDir, unitsDirectory }: FleetdConfig): string =>
  unitManager === 'process' ? join(processDir, 'fleetd.json') : join(unitsDirectory, '..', 'fleetd.json')

function openUnits(config: FleetdConfig, id: string, process: ProcessInput, log: Logger): Promise<UnitManager> {
  if (config.unitManager === 'process') {
    return openProcessUnits(config, { id, programFolder: process.programFolder, log, clock: systemClock })
  }
  return openDbusUnitManager({
    unitsDirectory: config.unitsDirectory,
    busAddress: config.systemdUser ? userBus(process.environment) : undefined,
    log,
    clock: systemClock,
  })
}

/**
 * What the embedded store tells clients of where it is, if that is not as it listens: on all addresses is no address that
 * another machine could use.
 */
export async function publishedUrls(
  listen: FleetdListener | undefined,
  { publicIp }: Pick<FleetdConfig, 'publicIp'>,
): Promise<readonly string[] | undefined> {
  if (listen?.kind !== 'tcp' || !['0.0.0.0', '::'].includes(listen.host)) return undefined
  const host = publicIp === '' ? await findPublicIp() : publicIp
  return host === '' ? undefined : [`http${listen.isSecure === true ? 's' : ''}://${host}:${listen.port}`]
}

type OpenedKv = {
  readonly kv: Kv
  /** Where it is now; nowhere when it is in this process. */
  readonly addresses: () => readonly string[]
  /** Rejects when the store has failed for good; one elsewhere never does. */
  readonly failed: Promise<never>
  /** Absent: nobody can say who keeps it. */
  readonly members?: StoreMembers | undefined
}

async function* readLog(
  { unitManager, processDir }: FleetdConfig,
  query: { readonly unit: string; readonly lines: number; readonly sinceMs?: number },
): AsyncGenerator<JournalEntry> {
  if (unitManager !== 'process') return yield* readJournal(query)
  yield* readProcessJournal({ ...query, directory: processDir })
}

/** The store: in this process with `store_dir`, else wherever `etcd_servers` says. */
async function openKv(
  config: FleetdConfig,
  machine: string,
  { onClose, signal, audit }: DaemonContext & Pick<JoinPortOptions, 'audit'>,
  { programFolder }: ProcessInput,
  metrics: Metrics,
  log: Logger,
): Promise<OpenedKv> {
  if (config.storeDir !== '') {
    // Its code is loaded only where it is used.
    const { openEmbeddedStore } = await import('./embedded-store.ts')
    const listen = chooseStoreListener(config)
    // People stay out: roles for the API do not hold there.
    const tls =
      listen?.isSecure === true ? { ...(await listenerTls(config)), allowedClients: 'machines' as const } : undefined
    const access = accessOf(config)
    const peers = config.peers.length === 0 ? undefined : await storePeersOf(config)
    const hostName = config.hostName === '' ? hostname() : config.hostName
    // Whoever revokes a machine finds its member by this.
    const name = config.trustDir === '' ? hostName : machine
    const clientUrls = await publishedUrls(listen, config)
    const { storeDir: directory, storeForceNewCluster: isForcedNewCluster } = config
    const whole = { directory, listen, clientUrls, tls, access, peers, name, isForcedNewCluster }
    const settings = { ...whole, prefix: config.etcdKeyPrefix, audit, signal, programFolder, metrics, log, onClose }
    return { ...(await openEmbeddedStore(settings)), addresses: () => [] }
  }
  const tls = await followTlsFiles({
    keyFile: unlessEmpty(config.etcdKeyfile),
    certFile: unlessEmpty(config.etcdCertfile),
    caFile: unlessEmpty(config.etcdCafile),
    // A member of the store that was shut out must not go on to tell this machine what to run.
    crlFile:
      unlessEmpty(config.etcdCrlfile) ??
      machineCrlFile(config.etcdCafile) ??
      (config.trustDir !== '' && config.etcdCafile === config.apiCafile ? unlessEmpty(config.apiCrlfile) : undefined),
  })
  const apiPath = join(dirname(recordPath(config)), 'store-api')
  // `etcd_servers` has the members of the minute in which this machine joined. All of them may be replaced.
  const known = config.trustDir === '' ? undefined : createRecordFile(join(config.trustDir, 'store-members'))
  const kv = connectEtcd({
    endpoints: config.etcdServers,
    members: known && { before: await known.read(), keep: known.write },
    memory: { path: apiPath, ...createRecordFile(apiPath) },
    username: unlessEmpty(config.etcdUsername),
    password: config.etcdPassword.reveal(),
    tls,
    requestTimeoutMs: config.etcdRequestTimeout * 1000,
    probeMs: probeMsOf(config),
    clock: systemClock,
    random: systemRandom,
    log,
  })
  onClose('store', async () => kv[Symbol.asyncDispose]())
  return { kv, addresses: kv.addresses, failed: new Promise(() => undefined) }
}

/** What the machine says of itself, and what a reload may change. */
export async function describeMachine({
  publicIp,
  hostName,
  metadata,
}: Pick<FleetdConfig, 'publicIp' | 'hostName' | 'metadata'>): Promise<Omit<FleetMachine, 'id' | 'bootId'>> {
  return {
    hostName: hostName === '' ? hostname() : hostName,
    publicIp: publicIp === '' ? await findPublicIp() : publicIp,
    metadata: Object.fromEntries(metadata),
  }
}

const userBus = (environment: ProcessInput['environment']): string =>
  environment['DBUS_SESSION_BUS_ADDRESS'] ?? `unix:path=${environment['XDG_RUNTIME_DIR'] ?? '/run/user/0'}/bus`

const unlessEmpty = (text: string): string | undefined => (text === '' ? undefined : text)
