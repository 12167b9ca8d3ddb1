/** The conditions for a membership change. Every API that changes members goes through them. */
import type { MemberId } from '@cluster/raft'
import { ReplicaError } from './errors.ts'
import type { Founder } from './founding.ts'

/** The other member that already has one of the peer URLs of a new member. */
export const findUrlOwner = ({ id, peerUrls }: Founder, members: readonly Founder[]): MemberId | undefined =>
  members.find((member) => member.id !== id && member.peerUrls.some((url) => peerUrls.includes(url)))?.id

/**
 * Refuses to remove a responsive voter if the remaining responsive voters would be no majority. Removing a silent member
 * or a learner is always allowed, because it cannot cost the quorum.
 *
 * @returns `replica/quorum-at-risk`, or undefined if the removal is safe
 */
export function checkRemoval(
  id: MemberId,
  { voters, silent }: { readonly voters: readonly MemberId[]; readonly silent: readonly MemberId[] },
): ReplicaError | undefined {
  if (!voters.includes(id) || silent.includes(id)) return undefined
  const remaining = voters.filter((voter) => voter !== id)
  const down = remaining.filter((voter) => silent.includes(voter))
  if (down.length === 0 || 2 * down.length < remaining.length) return undefined
  return new ReplicaError(
    'replica/quorum-at-risk',
    `removing member ${id} would leave the cluster without a majority: no answer from ${down.join(', ')}`,
    { hint: 'first repair or remove the members that do not answer' },
  )
}
