/**
 * The first writes of a member: a new cluster registers its only member, and every start publishes the member's name
 * and URLs. If a crash interrupts this, the next start completes it. Rules: docs/rules/etcd-v2.md §2.1, §5.1, §8.1.
 */
import type { StoreCommand } from '@cluster/kv-store'
import { type ByteString, byteStringOf, isClusterError, type Logger, silentLogger } from '@cluster/prelude'
import {
  foreignDataDirectoryError,
  type InitialMember,
  type ProposalFailure,
  refoundedAdvice,
  rejectedByPeersError,
} from '@cluster/replica/internal'
import { fromReplicaError, KvServerError } from './errors.ts'
import type { ClusterJoinInfo } from './join-cluster.ts'
import {
  addMemberCommand,
  clusterVersionCommand,
  deriveClusterId,
  deriveMemberId,
  isRemovedMember,
  publishMemberCommand,
  readClusterVersion,
  readMember,
  readMembers,
} from './membership.ts'
import type { Replica } from './replica/replica.ts'

/** A member's settings. Peer URLs and token matter only when the data directory is new. */
export type MemberSettings = {
  readonly name: string
  readonly peerUrls: readonly string[]
  readonly clientUrls: readonly string[]
  /**
   * Updates the member's stored peer URLs at each start if they differ. By default, as in etcd, only `member update`
   * does that.
   */
  readonly publishesPeerUrls?: boolean | undefined
  readonly clusterToken: string
  /** The peer URLs of all initial members (`--initial-cluster`), including this one. Default: this member alone. */
  readonly founders?: readonly (readonly string[])[] | undefined
  /** The IDs of a new cluster and its initial members. By default they derive from URLs and token, as in etcd. */
  readonly founds?: ClusterJoinInfo | undefined
  /** The running cluster to join instead of bootstrapping a new one, as `decideMemberOrProxy` finds it. */
  readonly joins?: ClusterJoinInfo | undefined
  /** The etcd cluster version that a new cluster records and reports in `/version`, such as `2.3.0`. */
  readonly clusterVersion: string
  /**
   * Turns a backup, or a surviving member's data, into a one-member cluster (`--force-new-cluster`,
   * docs/rules/etcd-v2.md §5.6). Acts once, until a start without it. Ignored on an empty directory.
   */
  readonly isForcedNewCluster?: boolean
}

type Membership = Pick<MemberSettings, 'peerUrls' | 'clusterToken' | 'founders' | 'founds' | 'joins'>

/** The initial members of a new cluster. All of them need the same settings. */
export function deriveInitialMembers(settings: Membership): readonly InitialMember[] {
  const { peerUrls, clusterToken, founders = [peerUrls], founds } = settings
  if (founds !== undefined) return founds.members
  // Sorted, so that all members write the same first entry whatever the order in their settings.
  return founders
    .map((urls) => ({ id: deriveMemberId(urls.map(byteStringOf), { clusterToken }), peerUrls: [...urls].sort() }))
    .sort((left, right) => (left.id < right.id ? -1 : 1))
}

/** The ids of this member and its cluster, for a new log. */
export function deriveMemberAndClusterId(settings: Membership): Omit<ClusterJoinInfo, 'members'> {
  const given = settings.joins ?? settings.founds
  if (given !== undefined) return { memberId: given.memberId, clusterId: given.clusterId }
  const memberId = deriveMemberId(settings.peerUrls.map(byteStringOf), settings)
  return { memberId, clusterId: deriveClusterId(deriveInitialMembers(settings).map(({ id }) => id)) }
}

/**
 * Writes the missing cluster records and publishes this member's name and URLs. Advances the store index
 * (X-Etcd-Index) by three on a new store, and by one on a restart.
 *
 * @throws KvServerError `kv-server/start-failed`; ReplicaError `replica/refounded`
 */
export async function bootstrap(
  replica: Replica,
  settings: MemberSettings,
  signal?: AbortSignal,
  log: Logger = silentLogger,
): Promise<void> {
  const { store, status } = replica
  const { memberId } = status
  // This member was removed during its start, and is about to shut down. Registering again would prevent every other
  // member from starting.
  if (isRemovedMember(store, memberId)) return
  // Stored member records that Raft's configuration lacks are left over from the cluster that this data came from.
  const others = readMembers(store).filter(({ id }) => id !== memberId && !replica.members.includes(id))
  if (others.length > 0) {
    const ids = others.map(({ id }) => id)
    throw fromReplicaError(foreignDataDirectoryError(memberId, ids))
  }
  // A forced member is alone on purpose, also if its first start was cut off.
  const isFirstStartAlone = replica.members.length === 1 && !readMember(store, memberId)?.name
  if (isFirstStartAlone && (settings.founders?.length ?? 1) > 1 && status.forkId === undefined)
    throw restoredAloneError()
  if (readMember(store, memberId) === undefined) {
    await write(replica, addMemberCommand(memberId, settings.peerUrls.map(byteStringOf)))
  }
  const peerUrls = settings.peerUrls.map(byteStringOf).sort()
  if (settings.publishesPeerUrls === true && readMember(store, memberId)?.peerUrls.join() !== peerUrls.join()) {
    await publishPeerUrls(replica, peerUrls, log)
  }
  const clientUrls = settings.clientUrls.map(byteStringOf)
  const publish = publishMemberCommand(memberId, { name: byteStringOf(settings.name), clientUrls })
  await write(replica, publish, signal)
  if (readClusterVersion(store) !== undefined) return
  // Every founding member tries to set the cluster version, and the first write wins. Leaving it to the first leader is
  // not enough, because that member may fail before it gets here.
  const version = clusterVersionCommand(settings.clusterVersion)
  await write(replica, replica.members.length === 1 ? version : { ...version, kind: 'create' }, signal)
}

/** Each of the named members would otherwise become a cluster of its own, and all would report health. */
const restoredAloneError = (): KvServerError =>
  new KvServerError(
    'kv-server/wrong-identity',
    'the data directory was restored or imported for a single member, but the settings name several',
    {
      hint: 'restore the snapshot on each member with --name and --initial-cluster; or name only this member in --initial-cluster, and add the others later',
    },
  )

/** Updates this member's stored peer URLs. A failure is only logged, as peers also learn them when it connects. */
async function publishPeerUrls(replica: Replica, peerUrls: readonly ByteString[], log: Logger): Promise<void> {
  try {
    await replica.changeMembers({ kind: 'update', id: replica.status.memberId, peerUrls })
  } catch (error) {
    if (!isClusterError(error)) throw error
    log.warn('the member list keeps the old peer URL of this member until its next start', {
      error: error.message,
      hint: error.hint ?? '',
    })
  }
}

const checkDisk = 'check whether the disk is full or does not respond'
const remedies: Partial<Record<ProposalFailure, string>> = {
  'no-space': checkDisk,
  timeout: checkDisk,
  refounded: refoundedAdvice,
}

/** etcd's error for a key that exists: another member has made the same record. */
const keyExists = 105

/** With other members, the write is repeated after a timeout until `signal` fires, because they may be down just now. */
function write(replica: Replica, command: StoreCommand, signal?: AbortSignal): Promise<void> {
  const hasOthers = replica.members.length > 1
  return new Promise((resolve, reject) => {
    const settle: Parameters<Replica['propose']>[1] = (settled) => {
      const fail = (why: string, hint?: string): void =>
        reject(new KvServerError('kv-server/start-failed', `the store cannot register its member: ${why}`, { hint }))
      if (settled.kind === 'applied') {
        const { outcome } = settled
        return outcome.kind === 'refused' && outcome.code !== keyExists ? fail(`error ${outcome.code}`) : resolve()
      }
      const { failure } = settled
      if (failure === 'aborted') return reject(signal?.reason)
      if (failure.startsWith('timeout') && hasOthers)
        // The retry is deferred, because the replica is still iterating over its timed-out proposals.
        return resolve(Promise.resolve().then(() => write(replica, command, signal)))
      // A peer of the old cluster has reached this member before it had finished founding a new one.
      if (failure === 'refounded' && readClusterVersion(replica.store) === undefined)
        return reject(rejectedByPeersError(failure, replica.status.memberId, 'its data directory'))
      fail(failure, remedies[failure])
    }
    replica.propose(command, settle, hasOthers ? signal : undefined)
  })
}
