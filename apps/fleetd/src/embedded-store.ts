/** The store that runs inside fleetd (`store_dir`), optionally serving etcd's v2 API. */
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
import { membershipOf, persistPeerUrls, type StorePeers, withFleetdHint } from './store-peers.ts'

export type EmbeddedStoreSettings = {
  readonly directory: string
  readonly listen: ListenAddress | undefined
  /** The advertised client URLs. By default they are derived from `listen`. */
  readonly clientUrls: readonly string[] | undefined
  readonly tls: ServerTls | undefined
  readonly access: BrowserAccess
  /** The key prefix of fleet's registry. */
  readonly prefix: string
  /** Receives the requests that agents are denied. */
  readonly audit: ((entry: AuditEntry) => void) | undefined
  /** Undefined for a store with a single member. */
  readonly peers: StorePeers | undefined
  /** The member name of this machine. */
  readonly name: string
  readonly isForcedNewCluster: boolean
  /** Aborts the start-up. */
  readonly signal: AbortSignal
  /** The directory that contains the bundled worker file of the store. */
  readonly programFolder: string
  readonly metrics: Metrics
  readonly log: Logger
  readonly onClose: DaemonContext['onClose']
}

export type OpenedStore = {
  readonly kv: Kv
  readonly failed: Promise<never>
  /** Undefined for a store with a single member. */
  readonly members: StoreMembers | undefined
}

/**
 * Opens the store. `failed` rejects when the store has failed permanently. It then acknowledges no more writes, and the
 * daemon must exit.
 *
 * @throws FleetError `fleet/local-record` if the directory cannot be created; the errors of `openServer`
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
  // Avoid an unhandled rejection before the caller awaits `failed`.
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
    onFatal: (error) => fail(withFleetdHint(error, directory, peers?.own)),
  }).catch((error: Error) => Promise.reject(withFleetdHint(error, directory, peers?.own)))
  onClose('store', () => store.close(200))
  if (peers !== undefined) void persistPeerUrls(directory, store.members, waiting)
  log.info('the store is open in this process', { directory, url: store.url })
  // The client is reused with its connections. Otherwise TLS handshakes with the members would dominate the time of
  // `fleetctl status`.
  const client = createHttpClient({ tls: peers?.tls })
  onClose('questions to members', async () => await client[Symbol.asyncDispose]())
  return { kv: store, failed, members: peers && createStoreMembers(store.members, client) }
}
