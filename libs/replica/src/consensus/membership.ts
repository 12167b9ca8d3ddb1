/** The consensus thread's view of the members: filters membership changes that must not be proposed, and promotes learners. */
import { type ConfigurationChange, decodeChange, type Entry, type MemberId, membersOf, type Raft } from '@cluster/raft'
import { ticketedChangeOf } from '../member-changes.ts'
import { findUrlOwner } from '../membership-rules.ts'
import type { MembershipView } from '../transport/peers.ts'

/** A learner is promoted when it lags the commit index by at most this many entries. */
const promotionLagMax = 1000

export class Membership {
  readonly #raft: Raft
  /** The IDs of current and removed members. */
  readonly #usedIds = new Set<MemberId>()
  readonly #peerUrls = new Map<MemberId, readonly string[]>()
  #others: readonly MemberId[] = []
  #isAlone = false
  /** The index of the latest promotion that this member proposed. */
  #promotionIndex = 0

  constructor(raft: Raft) {
    this.#raft = raft
    this.refresh()
  }

  /** All voters and learners except this member. */
  get others(): readonly MemberId[] {
    return this.#others
  }

  /** Whether this member is the only one, and a voter. It then needs no ticks once it leads. */
  get isAlone(): boolean {
    return this.#isAlone
  }

  /** Call it whenever Raft's configuration may have changed. */
  refresh(): void {
    const { id, status } = this.#raft
    const members = membersOf(status.configuration)
    for (const member of members) this.#usedIds.add(member)
    this.#others = members.filter((member) => member !== id)
    this.#isAlone = status.configuration.voters.includes(id) && this.#others.length === 0
  }

  noteView({ members, removed }: Pick<MembershipView, 'members' | 'removed'>): void {
    for (const member of removed) this.#usedIds.add(member)
    for (const { id, peerUrls } of members) this.#peerUrls.set(id, peerUrls)
  }

  /** Learns the URLs of added members from committed entries, because the apply thread's view arrives later. */
  noteCommitted(entries: readonly Entry[]): void {
    for (const { kind, data } of entries) {
      const change = kind === 'configuration' ? ticketedChangeOf(decodeChange(data))?.change : undefined
      if (change?.kind === 'add') this.#peerUrls.set(change.id, change.peerUrls)
    }
  }

  /**
   * False for a change that has taken effect already, and for a new member whose URL is in use. A repeated addition would
   * demote a voter, or revive a removed member. The leader's check cannot race with another change, because Raft accepts
   * a change only when all earlier ones are committed and applied.
   */
  admits(change: ConfigurationChange): boolean {
    const requested = ticketedChangeOf(change)?.change
    const members = membersOf(this.#raft.status.configuration)
    if (requested?.kind === 'remove') return members.includes(requested.id) || !this.#usedIds.has(requested.id)
    if (requested?.kind !== 'add') return true
    const listed = members.map((id) => ({ id, peerUrls: this.#peerUrls.get(id) ?? [] }))
    return !this.#usedIds.has(requested.id) && findUrlOwner(requested, listed) === undefined
  }

  /** On the leader, proposes to make a voter of one learner that has nearly caught up. */
  promoteLearner(appliedIndex: number): void {
    const raft = this.#raft
    // Raft appends an empty entry in place of a change that is proposed while another one is pending.
    if (raft.role.kind !== 'leader' || this.#promotionIndex > appliedIndex) return
    const { configuration, commit, peers } = raft.status
    const ready = peers.find(
      ({ member, match, state, isActive }) =>
        configuration.learners.includes(member) &&
        isActive &&
        state === 'replicate' &&
        match + promotionLagMax >= commit,
    )
    if (ready === undefined) return
    const proposal = raft.proposeChange({ changes: [{ kind: 'add-voter', member: ready.member }] })
    if (proposal.kind === 'appended') this.#promotionIndex = proposal.index
  }
}
