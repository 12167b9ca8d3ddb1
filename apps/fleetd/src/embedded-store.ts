/** The store that runs inside fleetd (`store_dir`), optionally serving etcd's v2 API. */

import { hostname } from 'node:os'
import { join } from 'node:path'
import type { Metrics } from '@cluster/daemon'
import { agentRights, createKeyspace, FleetError, type StoreMembers } from '@cluster/fleet'
import { ensureDirectory } from '@cluster/fs'
import { createHttpClient, type HttpClient } from '@cluster/http'
import { openStore, readMemberStates, type StoreMembersApi } from '@cluster/kv-server'
import { systemClock } from '@cluster/prelude/system'
import { defaultNetworkPrefix } from '@cluster/subnet'
import { createAgentAuthorizer } from '@cluster/trust'
import type { FleetdConfig } from './config.ts'
import {
  advertisedClientUrls,
  allowedHostHeaders,
  chooseStoreListener,
  type LifecycleAndLoggers,
  loadListenerTlsOptions,
  parseListener,
} from './listeners.ts'
import { findOwnPeer, persistPeerUrls, resolveMembership, type StorePeers, withFleetdHint } from './store-peers.ts'

export type EmbeddedStoreOptions = LifecycleAndLoggers & {
  readonly machine: string
  /** The directory that contains the bundled worker file of the store. */
  readonly programFolder: string
  readonly metrics: Metrics
}

/**
 * Opens the store. `failed` rejects when the store has failed permanently. It then acknowledges no more writes, and the
 * daemon must exit.
 *
 * @throws FleetError `fleet/local-record` if the directory cannot be created; the errors of `openServer`
 */
export async function openEmbeddedStore(config: FleetdConfig, options: EmbeddedStoreOptions) {
  const { machine, programFolder, metrics, audit, log, signal, onClose } = options
  const { storeDir: directory, storeForceNewCluster: isForcedNewCluster } = config
  const clock = systemClock
  const listen = chooseStoreListener(config)
  // Users' certificates are refused, because the store does not enforce the API's roles.
  const tls = listen?.isSecure && (await loadListenerTlsOptions(config, { allowedClients: 'machines' }))
  const peers = config.peers.length === 0 ? undefined : await storePeersOf(config)
  // "fleetctl machine revoke" finds the store member of a machine by this name.
  const name = config.trustDir === '' ? config.hostName || hostname() : machine
  const clientUrls = await advertisedClientUrls(listen, config)
  const fleetPrefix = createKeyspace(config.etcdKeyPrefix).prefix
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
  const waiting = { log, clock, signal }
  const { member, peerPort } = peers === undefined ? {} : await resolveMembership(directory, name, peers, waiting)
  const agents = createAgentAuthorizer({
    rights: agentRights,
    fleetPrefix,
    overlayPrefix: defaultNetworkPrefix,
    clock,
    audit,
  })
  const store = await openStore({
    dir: directory,
    serve: listen,
    tls,
    access: allowedHostHeaders(config),
    gate: agents.gate,
    member: { ...member, ...(clientUrls && { clientUrls }), isForcedNewCluster },
    peerPort,
    signal,
    workerFile: join(programFolder, 'fleetd-store-worker.cjs'),
    log,
    meter: metrics.meter,
    clock,
    renderMetrics: async () => ({ contentType: metrics.contentType, text: await metrics.text() }),
    onFatal: (error) => fail(withFleetdHint(error, directory, peers?.own)),
  }).catch((error: Error) => Promise.reject(withFleetdHint(error, directory, peers?.own)))
  onClose('store', () => store.close(200))
  // Agents are known by their certificates, so a store without TLS has none.
  if (tls) {
    const tracking = new AbortController()
    const tracked = agents.trackUsage(store, tracking.signal).catch(fail)
    onClose('quota of agents', async () => {
      tracking.abort()
      await tracked
    })
  }
  if (peers !== undefined) void persistPeerUrls(directory, store.members, waiting)
  log.info('the store is open in this process', { directory, url: store.url })
  // The client is reused with its connections. Otherwise TLS handshakes with the members would dominate the time of
  // `fleetctl status`.
  const client = createHttpClient({ tls: peers?.tls })
  onClose('questions to members', async () => await client[Symbol.asyncDispose]())
  return {
    kv: store,
    failed,
    members: peers && createStoreMembers(store.members, client),
    listPeers: peers && store.members.list,
  }
}

/**
 * The peer listener of the embedded store. Access to it allows changing the cluster, so it must be secured like the
 * API.
 *
 * @throws HttpError `http/invalid-address`
 * @throws FleetError `fleet/insecure-listener`; DaemonError `daemon/bad-config`
 */
async function storePeersOf(config: FleetdConfig): Promise<StorePeers> {
  const chosen = findOwnPeer(config)
  const { isSecure, ...listen } = parseListener('peers', chosen.own, config)
  // Agents and users have certificates from the same CA, and must not get the full access that a peer has.
  const tls = isSecure && (await loadListenerTlsOptions(config, { allowedClients: 'peers' }))
  return { ...chosen, listen, tls, onlyJoins: config.storeJoins }
}

/** The store's membership for fleet's API. The list comes from the store, and each member is asked for its own state. */
const createStoreMembers = (members: StoreMembersApi, client: HttpClient): StoreMembers => ({
  async list() {
    const listed = await members.list()
    const states = await readMemberStates(listed, client)
    if (states.some(({ behind }) => behind !== undefined)) return states
    const urls = listed.flatMap(({ peerUrls }) => peerUrls).join(', ')
    throw new FleetError('fleet/silent-store', `no member of the store says how it is, at ${urls}`, {
      hint: 'ask a fleetd that keeps the store; for an etcd, use etcdctl',
    })
  },
  add: (peerUrl) => members.add([peerUrl]),
  remove: members.remove,
})
