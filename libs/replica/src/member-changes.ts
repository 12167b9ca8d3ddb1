/**
 * Members that come and go at run time. A change is one entry of the log: it changes who votes, and the
 * roster. A new member gets the log first, and its vote when it has caught up; so nobody waits for it.
 */
import { type ConfigurationChange, decodeChange, type MemberId } from '@cluster/raft'
import type { Founder } from './founding.ts'
import type { MembershipView } from './transport/peers.ts'

export type MembershipChange =
  | {
      readonly kind: 'add'
      readonly id: MemberId
      readonly peerUrls: readonly string[]
      /** It counts before it has the log. Until it runs, the cluster is as if one member had failed. */
      readonly votesAtOnce?: boolean
    }
  | { readonly kind: 'remove'; readonly id: MemberId }
  /**
   * For a forced new cluster: this member has a vote, then the others have none. At once nothing changes; but the next start
   * reads the log from its beginning, and must come to the same members.
   */
  | { readonly kind: 'keep' | 'forget'; readonly id: MemberId }

/** A change that somebody waits for, by its ticket. */
type Ticketed = { readonly ticket: string; readonly change: MembershipChange }

const usualEffects = { add: 'add-learner', keep: 'add-voter', remove: 'remove', forget: 'remove' } as const
const effectOf = (change: MembershipChange) =>
  change.kind === 'add' && change.votesAtOnce === true ? 'add-voter' : usualEffects[change.kind]

/** What goes through the log. */
export const toConfigurationChange = (ticketed: Ticketed): ConfigurationChange => ({
  changes: [{ kind: effectOf(ticketed.change), member: ticketed.change.id }],
  context: JSON.stringify(ticketed),
})

/** What was asked for; undefined when a leader made the change by itself, as when it gives a member its vote. */
export const ticketedChangeOf = ({ context }: ConfigurationChange): Ticketed | undefined =>
  context === undefined ? undefined : JSON.parse(context)

/** The same from the data of an entry. */
export const decodeMembershipChange = (data: Uint8Array): MembershipChange | undefined =>
  ticketedChangeOf(decodeChange(data))?.change

/** The list of members and their addresses. It is part of the replicated state: the machine's snapshots must contain it. */
export interface MembershipStore {
  /** Applies entry 1. It names nobody if one member founds the cluster alone. */
  found(founders: readonly Founder[]): void
  /** Applies the entry at `index`. */
  change(change: MembershipChange, index: number): void
  /** The list as of the last applied entry. */
  read(clusterId: string): Pick<MembershipView, 'members' | 'removed' | 'rendered' | 'headers'>
}
