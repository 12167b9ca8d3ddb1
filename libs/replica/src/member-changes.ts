/**
 * Membership changes at run time. One log entry changes both Raft's configuration and the member list. A new member
 * starts as a learner and is promoted when it has caught up, so commits never wait for it.
 */
import { type ConfigurationChange, decodeChange, type MemberId } from '@cluster/raft'
import type { Founder } from './founding.ts'
import type { MembershipView } from './transport/peers.ts'

export type MembershipChange =
  | {
      readonly kind: 'add'
      readonly id: MemberId
      readonly peerUrls: readonly string[]
      /** Adds the member as a voter. Until it runs, it counts as a failed member. */
      readonly votesAtOnce?: boolean
    }
  | { readonly kind: 'remove'; readonly id: MemberId }
  /**
   * Records a forced new cluster: `keep` makes this member a voter, and `forget` drops another. The running member has
   * already made these changes; the entries let the next start reach the same configuration.
   */
  | { readonly kind: 'keep' | 'forget'; readonly id: MemberId }

/** A change and the ticket by which its requester recognizes it. */
type Ticketed = { readonly ticket: string; readonly change: MembershipChange }

const usualEffects = { add: 'add-learner', keep: 'add-voter', remove: 'remove', forget: 'remove' } as const
const effectOf = (change: MembershipChange) =>
  change.kind === 'add' && change.votesAtOnce === true ? 'add-voter' : usualEffects[change.kind]

/** Converts a request into Raft's form. The request travels as its context. */
export const toConfigurationChange = (ticketed: Ticketed): ConfigurationChange => ({
  changes: [{ kind: effectOf(ticketed.change), member: ticketed.change.id }],
  context: JSON.stringify(ticketed),
})

/** The request behind a change. Undefined if the leader made the change itself, as when it promotes a learner. */
export const ticketedChangeOf = ({ context }: ConfigurationChange): Ticketed | undefined =>
  context === undefined ? undefined : JSON.parse(context)

/** The request in the data of a configuration entry, if there is one. */
export const decodeMembershipChange = (data: Uint8Array): MembershipChange | undefined =>
  ticketedChangeOf(decodeChange(data))?.change

/** The list of members and their addresses. It is part of the replicated state: the machine's snapshots must contain it. */
export interface MembershipStore {
  /** Applies entry 1. `founders` is empty for a one-member cluster. */
  found(founders: readonly Founder[]): void
  /** Applies the entry at `index`. */
  change(change: MembershipChange, index: number): void
  /** The list as of the last applied entry. */
  read(clusterId: string): Pick<MembershipView, 'members' | 'removed' | 'rendered' | 'headers'>
}
