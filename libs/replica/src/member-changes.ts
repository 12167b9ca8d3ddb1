/**
 * Membership changes at run time. One log entry changes both Raft's configuration and the member list. A new member
 * starts as a learner and is promoted when it has caught up, so commits never wait for it.
 */
import type { ConfigurationChange, MemberId } from '@cluster/raft'
import { decodeChange } from '@cluster/raft/internal'
import type { InitialMember } from './founding.ts'
import type { MembershipView } from './transport/peers.ts'

export type MembershipChange =
  | {
      readonly kind: 'add'
      readonly id: MemberId
      readonly peerUrls: readonly string[]
      /** Adds the member as a voter. Until it runs, it counts as a failed member. A cluster of one voter ignores this, unless forced. */
      readonly votesAtOnce?: boolean
      /** The member stays a learner until a `promote` change. The `MembershipStore` must list it in `manualLearners`. */
      readonly isPromotedManually?: boolean
    }
  | { readonly kind: 'promote'; readonly id: MemberId }
  | { readonly kind: 'update'; readonly id: MemberId; readonly peerUrls: readonly string[] }
  | { readonly kind: 'remove'; readonly id: MemberId }

/** The log entry of `--force-new-cluster`, appended before Raft starts. It commits itself and all earlier entries. */
export type ForceNewClusterChange = {
  readonly kind: 'force'
  /** The only member from now on. */
  readonly id: MemberId
  /** The member's status in the old member list. A restored backup is `unlisted`, because it has a new ID. */
  readonly was: 'member' | 'removed' | 'unlisted'
  readonly dropped: readonly MemberId[]
  readonly incarnation: string
}

/** The content of a configuration entry. */
export type LoggedMembershipChange = MembershipChange | ForceNewClusterChange

/** A membership change and its request ID (ticket), by which the requester recognizes it in the log. */
export type MemberChangeRequest = {
  readonly ticket: string
  readonly change: LoggedMembershipChange
  /** The requester's applied index when it checked the conditions of membership-rules.ts. */
  readonly checkedIndex?: number
  /** The cluster time of the request. */
  readonly timeMs?: number
  /** Makes the change even if the reachable voters would have no quorum. */
  readonly isForced?: boolean | undefined
}

/** The Raft ConfChange type for each request. The one for `--force-new-cluster` is unused: Raft starts after it. */
const usualEffects = {
  add: 'add-learner',
  promote: 'add-voter',
  update: 'update',
  remove: 'remove',
  force: 'update',
} as const
const effectOf = (change: LoggedMembershipChange) =>
  change.kind === 'add' && change.votesAtOnce === true ? 'add-voter' : usualEffects[change.kind]

/** Converts a membership request into a Raft ConfChange, with the request as JSON in its `context` field. */
export const toConfigurationChange = (ticketed: MemberChangeRequest): ConfigurationChange => ({
  changes: [{ kind: effectOf(ticketed.change), member: ticketed.change.id }],
  context: JSON.stringify(ticketed),
})

/** Parses the request from a ConfChange's `context`. Undefined for the leader's own changes (learner promotion). */
export const decodeChangeRequest = ({ context }: ConfigurationChange): MemberChangeRequest | undefined =>
  context === undefined ? undefined : JSON.parse(context)

/** The request in the data of a configuration entry, if there is one. */
export const decodeMembershipChange = (data: Uint8Array): LoggedMembershipChange | undefined =>
  decodeChangeRequest(decodeChange(data))?.change

/** The list of members and their addresses. It is part of the replicated state: the machine's snapshots must contain it. */
export interface MembershipStore {
  /** Stores the initial members from the bootstrap entry (index 1). `founders` is empty for a one-member cluster. */
  found(founders: readonly InitialMember[]): void
  /** Updates the member list with the membership change that was committed at `index`. */
  change(change: LoggedMembershipChange, index: number): void
  /** Returns the current and removed members as of the last applied entry. */
  read(clusterId: string): Pick<MembershipView, 'members' | 'removed' | 'manualLearners' | 'rendered' | 'headers'>
}
