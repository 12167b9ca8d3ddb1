/** Finds whether the store of a member bootstraps a cluster or joins one, and keeps the list of its peers. */

import { resolve } from 'node:path'
import { DaemonError } from '@cluster/daemon'
import { createHttpClient, type ListenAddress, type PeerTls } from '@cluster/http'
import type { ClusterJoinInfo, ServerOptions, StoreMembersApi } from '@cluster/kv-server/internal'
import { fetchClusterToJoin, hasRaftLog } from '@cluster/kv-server/internal'
import { filesBesideStore } from '@cluster/machine-setup'
import { type Clock, ClusterError, isClusterError, type Logger, msUntilWholeSecond } from '@cluster/prelude'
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

/** Returns the URLs of all peers, and the one that is this fleetd. @throws DaemonError `daemon/bad-config` */
export function findOwnPeer({
  peers: urls,
  peerAddress: own,
}: Pick<FleetdConfig, 'peers' | 'peerAddress'>): Pick<StorePeers, 'own' | 'urls'> {
  if (urls.includes(own)) return { own, urls }
  throw new DaemonError(
    'daemon/bad-config',
    `peer_address (${own || 'not set'}) is none of peers (${urls.join(', ')})`,
    {
      hint: 'set peer_address to the entry of peers that is this machine',
    },
  )
}

/** The membership options for `openMemberStore`. With an empty data directory, this first looks for an existing cluster. */
export async function resolveMembership(
  paths: StorePaths,
  name: string,
  peers: StorePeers,
  waiting: Waiting,
): Promise<Pick<ServerOptions, 'member' | 'peerPort'>> {
  const { own, urls, listen, tls } = peers
  const founding = { peerUrls: [own], clusterToken: 'fleet', founders: urls.map((url) => [url]) }
  const running = hasRaftLog(paths.storeDir) ? undefined : await clusterOf(paths, peers, waiting)
  return {
    member: { ...founding, name, publishesPeerUrls: true, joins: running },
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
export async function persistPeerUrls(
  paths: StorePaths,
  members: Pick<StoreMembersApi, 'list'>,
  waiting: Waiting,
): Promise<void> {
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
    'kv-server/not-joined': rejoin,
    'kv-server/lost-log': rejoin,
    'kv-server/no-answer':
      'start the other members, then: fleetctl cluster rejoin. If no member has the data: fleetctl cluster restore --force BACKUP',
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

const rejoin = 'to get a new copy from the other members: fleetctl cluster rejoin'

/** Replaces hints of the store that name kvd's flags and commands with their equivalents for fleetd. */
export function withFleetdHint(error: Error, { peers }: Pick<FleetdConfig, 'peers'>): Error {
  if (!isClusterError(error)) return error
  const remedies: Readonly<Record<string, string>> = {
    'kv-server/lost-log': rejoin,
    'wal/corrupt': peers.length === 0 ? 'restore a backup' : `${rejoin}. Without other members, restore a backup`,
    'kv-server/removed': `unless this machine was revoked, ${rejoin}`,
    'kv-server/wrong-identity': 'if this is a copy that "kvctl backup" has made: fleetctl cluster recover',
  }
  const hint = remedies[error.code]
  return hint === undefined ? error : new ClusterError(error.code, error.message, { hint })
}
