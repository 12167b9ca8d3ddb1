/**
 * Turns a recovered member into a cluster of one. The whole log is applied first, including its uncommitted tail, which
 * may hold acknowledged writes. Then a single entry replaces the membership, so no earlier change can act after it.
 */
import { isClusterError, type Logger } from '@cluster/prelude'
import { ReplicaError } from '../errors.ts'
import type { ForceNewClusterMarker } from '../force-marker.ts'
import { forkIncarnation } from '../incarnation.ts'
import { type ForceNewClusterChange, toConfigurationChange } from '../member-changes.ts'
import type { ForceNewClusterRequest } from '../threads/messages.ts'
import type { MembershipView } from '../transport/peers.ts'

export type ForceNewClusterOptions = {
  /** Makes this member the only one, whatever the log says. */
  readonly isForcedNewCluster?: boolean | undefined
  /** The file that makes `isForcedNewCluster` act only once. Without it, the option acts at every start. */
  readonly forceMarker?: ((owner: string) => ForceNewClusterMarker) | undefined
  /** Called with the recovered members before a new cluster is forced. If it rejects, the start fails. */
  readonly beforeForcing?: ((view: MembershipView, lastIndex: number) => Promise<void>) | undefined
  readonly log: Logger
}

/** Decides whether this start forces a new cluster, and logs why the option is ignored. */
export function shouldForceNewCluster(
  { isForcedNewCluster, log }: ForceNewClusterOptions,
  forceMarker: ForceNewClusterMarker | undefined,
  lastIndex: number,
): boolean {
  if (isForcedNewCluster !== true) {
    forceMarker?.set(false)
    return false
  }
  if (forceMarker?.isSet()) {
    log.warn('no new cluster is forced: the option has been set since an earlier start, and acts only once', {
      hint: `remove it from the settings. To force a new cluster again, delete ${forceMarker.path} first`,
    })
    return false
  }
  if (lastIndex > 1) return true
  // A member that is about to join would otherwise serve an empty store under the ID of the running cluster.
  forceMarker?.set(true)
  log.warn('no new cluster is forced: the data directory is empty', { hint: 'remove the option from the settings' })
  return false
}

export type ForceNewClusterHooks = {
  readonly membership: { readonly view: MembershipView; readonly members: readonly string[] }
  readonly origin: number
  readonly marker: ForceNewClusterMarker | undefined
  /** The last entry in this member's log. */
  readonly lastIndex: number
  /** Sends a recovery step to the consensus thread, and resolves when the entries that it commits are applied. */
  readonly request: (message: ForceNewClusterRequest) => Promise<void>
}

/** Commits the whole log, then makes this member the only one (`--force-new-cluster`). Call it before Raft starts. */
export async function forceNewCluster(
  { beforeForcing, log }: ForceNewClusterOptions,
  { membership, origin, marker, lastIndex, request }: ForceNewClusterHooks,
): Promise<void> {
  await beforeForcing?.(membership.view, lastIndex).catch((error: unknown) => {
    if (marker === undefined || !isClusterError(error, 'replica/cluster-alive')) throw error
    // A refusal uses the option up. It would otherwise act at a later start, at which the others happen to be down.
    marker.set(true)
    const hint = `${error.hint}. The option is ignored from now on; to try again, delete ${marker.path}`
    throw new ReplicaError('replica/cluster-alive', error.message, { hint })
  })
  await request({ type: 'commit-tail' })
  const { self, members, removed, incarnation } = membership.view
  const listed = members.map(({ id }) => id)
  const change: ForceNewClusterChange = {
    kind: 'force',
    id: self,
    was: listed.includes(self) ? 'member' : removed.includes(self) ? 'removed' : 'unlisted',
    dropped: [...new Set([...listed, ...membership.members])].filter((id) => id !== self),
    incarnation: forkIncarnation(incarnation, origin),
  }
  log.warn('forcing a new cluster of this member alone', { dropped: change.dropped.join(', ') || 'none' })
  await request({ type: 'append-forced', change: toConfigurationChange({ ticket: `${origin}-0`, change }) })
}
