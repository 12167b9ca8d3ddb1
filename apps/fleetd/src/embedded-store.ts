/** The store in this process (`store_dir`), with etcd's v2 API beside it where that is asked for. */
import { join } from 'node:path'
import type { DaemonContext, Metrics } from '@cluster/daemon'
import { type AuditEntry, createKeyspace, FleetError, type StoreMembers } from '@cluster/fleet'
import { ensureDirectory } from '@cluster/fs'
import { type BrowserAccess, createHttpClient, type ListenAddress, type ServerTls } from '@cluster/http'
import type { Kv } from '@cluster/kv'
import { openStore } from '@cluster/kv-server'
import type { Logger } from '@cluster/prelude'
import { systemClock } from '@cluster/prelude/system'
import { createAgentGate } from '@cluster/trust'
import { overlayPrefix } from './config.ts'
import { createStoreMembers } from './store-members.ts'
import { membershipOf, rememberPeers, type StorePeers, withFleetRemedy } from './store-peers.ts'

export type EmbeddedStoreSettings = {
  readonly directory: string
  readonly listen: ListenAddress | undefined
  /** What its clients are told; as it listens when this is not given. */
  readonly clientUrls: readonly string[] | undefined
  readonly tls: ServerTls | undefined
  readonly access: BrowserAccess
  /** Of fleet's keys. */
  readonly prefix: string
  /** Told of what agents are refused. */
  readonly audit: ((entry: AuditEntry) => void) | undefined
  /** Undefined: the store is in this process alone. */
  readonly peers: StorePeers | undefined
  /** The name of this machine among them. */
  readonly name: string
  readonly isForcedNewCluster: boolean
  /** Gives up the start. */
  readonly signal: AbortSignal
  /** Where the built file of the store's threads lies. */
  readonly programFolder: string
  readonly metrics: Metrics
  readonly log: Logger
  readonly onClose: DaemonContext['onClose']
}

export type OpenedStore = {
  readonly kv: Kv
  readonly failed: Promise<never>
  /** Undefined: it is in this process alone. */
  readonly members: StoreMembers | undefined
}

/**
 * Opens the store. `failed` rejects when it has failed for good: then nothing is acknowledged any more, and the daemon
 * has to end.
 *
 * @throws FleetError `fleet/local-record` when the folder cannot be made; errors of `openServer`
 */
export async function openEmbeddedStore({
  directory,
  listen,
  clientUrls,
  tls,
  access,
  prefix,
  audit,
  peers,
  name,
  isForcedNewCluster,
  signal,
  programFolder,
  metrics,
  log,
  onClose,
}: EmbeddedStoreSettings): Promise<OpenedStore> {
  try {
    ensureDirectory(directory, 0o700)
  } catch (cause) {
    throw new FleetError('fleet/local-record', `store_dir ${directory} cannot be made`, {
      hint: 'name a folder that this user may write to',
      cause,
    })
  }
  let fail: (error: Error) => void = () => undefined
  const failed = new Promise<never>((_, reject) => {
    fail = reject
  })
  // Until somebody waits for it.
  failed.catch(() => undefined)
  const waiting = { log, clock: systemClock, signal }
  const { member, peerPort } = peers === undefined ? {} : await membershipOf(directory, name, peers, waiting)
  const store = await openStore({
    dir: directory,
    serve: listen,
    tls,
    access,
    gate: createAgentGate({ fleetPrefix: createKeyspace(prefix).prefix, overlayPrefix, clock: systemClock, audit }),
    member: { ...member, ...(clientUrls && { clientUrls }), isForcedNewCluster },
    peerPort,
    signal,
    workerFile: join(programFolder, 'fleetd-store-worker.cjs'),
    log,
    meter: metrics.meter,
    clock: systemClock,
    renderMetrics: async () => ({ contentType: metrics.contentType, text: await metrics.text() }),
    onFatal: (error) => fail(withFleetRemedy(error, directory, peers?.own)),
  }).catch((error: Error) => Promise.reject(withFleetRemedy(error, directory, peers?.own)))
  onClose('store', () => store.close(200))
  if (peers !== undefined) void rememberPeers(directory, store.members, waiting)
  log.info('the store is open in this process', { directory, url: store.url })
  // Kept, with its connections: a handshake with every member would be most of what `fleetctl status` takes.
  const client = createHttpClient({ tls: peers?.tls })
  onClose('questions to members', async () => await client[Symbol.asyncDispose]())
  return { kv: store, failed, members: peers && createStoreMembers(store.members, client) }
}
