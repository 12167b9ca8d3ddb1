/** The consensus thread's view of the members: filters repeated membership changes, and promotes learners. */
import { type ConfigurationChange, type MemberId, membersOf, type Raft } from '@cluster/raft'
import { ticketedChangeOf } from '../member-changes.ts'

/** A learner is promoted when it lags the commit index by at most this many entries. */
const promotionLagMax = 1000

export class Membership {
  readonly #raft: Raft
  /** The IDs of current and removed members. */
  readonly #usedIds = new Set<MemberId>()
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

  noteRemoved(removed: readonly MemberId[]): void {
    for (const member of removed) this.#usedIds.add(member)
  }

  /** Whether a change has taken effect already. A repeated addition would demote a voter, or revive a removed member. */
  isRedundant(change: ConfigurationChange): boolean {
    const requested = ticketedChangeOf(change)?.change
    if (requested === undefined || !this.#usedIds.has(requested.id)) return false
    if (requested.kind === 'add') return true
    return requested.kind === 'remove' && !membersOf(this.#raft.status.configuration).includes(requested.id)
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
