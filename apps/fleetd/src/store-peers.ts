/** Finds which entry of `peers` is this fleetd, and whether its store bootstraps a cluster or joins one. */

import { resolve } from 'node:path'
import { DaemonError } from '@cluster/daemon'
import { ownAddresses } from '@cluster/daemon/system'
import { createHttpClient, type ListenAddress, type PeerTls } from '@cluster/http'
import { urlHostname } from '@cluster/http/internal'
import type { ClusterJoinInfo, ServerOptions, StoreMembersApi } from '@cluster/kv-server'
import { deriveMemberAndClusterId, fetchClusterToJoin, hasRaftLog } from '@cluster/kv-server/internal'
import { filesBesideStore } from '@cluster/machine-setup/internal/layout'
import { type Clock, ClusterError, isClusterError, type Logger } from '@cluster/prelude'
import { msUntilWholeSecond } from '@cluster/prelude/internal'
import type { FleetdConfig } from './config.ts'
import { createCheckpointFile } from './record-file.ts'

/** The peer configuration of the embedded store. */
export type StorePeers = {
  readonly own: string
  /** The peer URLs of all members, including this one. */
  readonly urls: readonly string[]
  readonly listen: ListenAddress
  readonly tls: PeerTls | undefined
  /** Never bootstrap a new cluster, even if no peer answers. */
  readonly onlyJoins: boolean
}

type Waiting = {
  readonly log: Logger
  readonly clock: Pick<Clock, 'monotonicMs' | 'sleep'>
  readonly signal: AbortSignal
  /** Receives the reason why this member cannot join yet. */
  readonly onWait?: (reason: Error) => void
}

const urlOf = (peer: string): string => (/^https?:/.test(peer) ? peer.replace(/\/$/, '') : `http://${peer}`)

/**
 * Returns all peers as URLs, and the one that is this fleetd.
 *
 * @param addresses the IP addresses of this machine
 * @throws DaemonError `daemon/bad-config`
 */
export function findOwnPeer(
  { peers, peerAddress }: { readonly peers: readonly string[]; readonly peerAddress: string },
  addresses: readonly string[] = ownAddresses(),
): { readonly own: string; readonly urls: readonly string[] } {
  const urls = peers.map(urlOf)
  const named = urls.filter((url) => url === urlOf(peerAddress))
  const local = urls.filter((url) => URL.canParse(url) && addresses.includes(urlHostname(url)))
  const [own, another] = peerAddress === '' ? local : named
  if (own !== undefined && another === undefined) return { own, urls }
  const found = peerAddress !== '' ? `not ${peerAddress}` : own === undefined ? 'none is' : `${local.join(' and ')} are`
  throw new DaemonError('daemon/bad-config', `one of peers (${peers.join(', ')}) must be this machine: ${found}`, {
    hint: 'use the addresses of the machines in peers, or say with peer_address which of them this one is',
  })
}

/** The membership options for `openStore`. With an empty data directory, this first looks for an existing cluster. */
export async function resolveMembership(
  paths: StorePaths,
  name: string,
  peers: StorePeers,
  waiting: Waiting,
): Promise<Pick<ServerOptions, 'member' | 'peerPort'>> {
  const { own, urls, listen, tls } = peers
  const founding = { peerUrls: [own], clusterToken: 'fleet', founders: urls.map((url) => [url]) }
  const { memberId, clusterId } = deriveMemberAndClusterId(founding)
  const running = hasRaftLog(paths.storeDir) ? undefined : await clusterOf(paths, peers, waiting)
  // A peer also answers while it is bootstrapping. If it reports the IDs that this member would bootstrap with, both
  // are founding members: bootstrap too, because if this member joined instead, each would wait for the other.
  const isFounder = running?.memberId === memberId && running.clusterId === clusterId
  return {
    member: { ...founding, name, publishesPeerUrls: true, joins: isFounder ? undefined : running },
    peerPort: { listen: [{ address: listen, tls }] },
  }
}

const askEveryMs = 1000

type StorePaths = Pick<FleetdConfig, 'storeDir' | 'trustDir'>

const peersFile = ({ storeDir, trustDir }: StorePaths) =>
  createCheckpointFile(filesBesideStore(resolve(storeDir), trustDir).peers)

/** The peer URLs that `persistPeerUrls` has saved. @throws FleetError `fleet/local-record` */
export const readRememberedPeerUrls = async (paths: StorePaths): Promise<readonly string[]> =>
  (await peersFile(paths).read())?.match(/\S+/g) ?? []

/**
 * Saves the member list outside the data directory until the signal fires. The first machine has only itself in
 * `peers`. If its data is deleted, it must find the other members instead of bootstrapping an empty store with their
 * cluster ID.
 */
export async function persistPeerUrls(paths: StorePaths, members: StoreMembersApi, waiting: Waiting): Promise<void> {
  const { log, clock, signal } = waiting
  for (let written = ''; !signal.aborted; await clock.sleep(msUntilWholeSecond(clock.monotonicMs()), signal)) {
    const text = (await members.list()).map(({ peerUrls }) => `${peerUrls.join(' ')}\n`).join('')
    if (text === written) continue
    written = text
    await peersFile(paths)
      .write(text)
      .catch((error: unknown) => log.warn('the members of the store are not saved', { error }))
  }
}

/**
 * Finds the cluster that the other peers already run, and waits until this member has been added to it. Returns
 * undefined if no peer answers, in which case this member bootstraps a new cluster.
 */
async function clusterOf(paths: StorePaths, peers: StorePeers, waiting: Waiting): Promise<ClusterJoinInfo | undefined> {
  const { own, urls, tls, onlyJoins } = peers
  const { log, clock, signal } = waiting
  const remembered = await readRememberedPeerUrls(paths)
  const others = [...new Set([...urls, ...remembered])].filter((url) => url !== own)
  await using client = createHttpClient({ tls })
  const remedies: Readonly<Record<string, string>> = {
    'kv-server/not-joined':
      paths.trustDir === '' ? `on a machine that has the store: fleetctl store add ${own}` : replaceIt(paths, own),
    'kv-server/lost-log': replaceIt(paths, own),
    'kv-server/no-answer':
      paths.trustDir === ''
        ? `start the other members; to found a new, empty store instead, delete ${filesBesideStore(paths.storeDir).peers} and store_joins`
        : 'start the other members, then: fleetctl cluster rejoin. If no member has the data: fleetctl cluster restore --force BACKUP',
  }
  const hasBeenMember = remembered.some((url) => url !== own)
  let told: string | undefined
  for (;;) {
    try {
      return await fetchClusterToJoin({ peerUrls: [own], others, client })
    } catch (error) {
      if (!isClusterError(error)) throw error
      if (error.code === 'kv-server/no-answer' && !onlyJoins && !hasBeenMember && told === undefined) return undefined
      const hint = remedies[error.code] ?? error.hint
      if (told !== error.code) log.warn('waiting to join the store', { reason: error.message, hint })
      told = error.code
      waiting.onWait?.(new ClusterError(error.code, error.message, { hint }))
    }
    await clock.sleep(askEveryMs, signal)
    signal.throwIfAborted()
  }
}

/** How a member gets a new copy of the store. */
const replaceIt = ({ storeDir, trustDir }: StorePaths, own: string): string =>
  trustDir === ''
    ? `move ${storeDir} aside; on a machine that has the store: fleetctl store remove ${own}, then fleetctl store add ${own}`
    : 'to get a new copy from the other members: fleetctl cluster rejoin'

/** Replaces hints of the store that name kvd's flags and commands with their equivalents for fleetd. */
export function withFleetdHint(error: Error, paths: StorePaths, own = 'MACHINE'): Error {
  if (!isClusterError(error)) return error
  const { storeDir, trustDir } = paths
  const removed = `check that the cluster has all its data, and delete ${storeDir}. Then add it again (fleetctl store add ${own}), or replace store_dir, store_listen and peers by etcd_servers`
  const remedies: Readonly<Record<string, string>> = {
    'kv-server/lost-log': replaceIt(paths, own),
    'wal/corrupt': `${replaceIt(paths, own)}. Without other members, restore a backup`,
    'kv-server/removed': trustDir === '' ? removed : `unless this machine was revoked, ${replaceIt(paths, own)}`,
    'kv-server/wrong-identity': 'if this is a copy that "kvctl backup" has made: fleetctl cluster recover',
  }
  const hint = remedies[error.code]
  return hint === undefined ? error : new ClusterError(error.code, error.message, { hint })
}
