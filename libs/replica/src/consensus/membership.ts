/** The consensus thread's view of the members: filters membership changes that must not be proposed, and promotes learners. */
import type { ConfigurationChange, MemberId, Raft } from '@cluster/raft'
import { membersOf } from '@cluster/raft/internal'
import { decodeChangeRequest, type MemberChangeRequest } from '../member-changes.ts'
import { votersAfter } from '../membership-rules.ts'
import type { MembershipView } from '../transport/peers.ts'

/** A learner is promoted when it lags the commit index by at most this many entries. */
const promotionLagMax = 1000

export class ConsensusMembership {
  readonly #raft: Raft
  readonly #hasExpired: (timeMs: number) => boolean
  /** The index of the last applied membership change, or an upper bound for it after a restart or a snapshot. */
  #lastChangeIndex: number
  /** On the leader, for each request to add or remove a voter: the empty entry that was appended when it came. */
  readonly #probes = new Map<string, { readonly timeMs: number; readonly term: number; readonly index: number }>()
  #others: readonly MemberId[] = []
  #isAlone = false
  /** The members that this member, as leader, promotes without a request. */
  #promotable: readonly MemberId[] = []
  /** The index of the latest promotion that this member proposed. */
  #promotionIndex = 0

  /** @param appliedIndex the last entry that was applied during recovery */
  constructor(raft: Raft, appliedIndex: number, hasExpired: (timeMs: number) => boolean) {
    this.#raft = raft
    this.#lastChangeIndex = appliedIndex
    this.#hasExpired = hasExpired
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

  /** Recomputes `others` and `isAlone`. Call it whenever Raft's configuration may have changed. */
  refresh(): void {
    const { id, status } = this.#raft
    const members = membersOf(status.configuration)
    this.#others = members.filter((member) => member !== id)
    this.#isAlone = status.configuration.voters.includes(id) && this.#others.length === 0
  }

  /** Records that the membership has changed at `index`, by a configuration entry or a snapshot from the leader. */
  noteChange(index: number): void {
    this.#lastChangeIndex = index
    this.#probes.clear()
  }

  noteView({ members, manualLearners = [] }: MembershipView): void {
    this.#promotable = members.map(({ id }) => id).filter((id) => !manualLearners.includes(id))
  }

  /**
   * Whether the leader may propose this membership change. False if the request has timed out, would lose the quorum,
   * or was validated before the latest membership change, which also filters out duplicates. Raft allows only one
   * pending change, so an admitted change applies to the membership that it was validated against.
   */
  admits(change: ConfigurationChange): boolean {
    const request = decodeChangeRequest(change)
    if (request === undefined) return false
    const { checkedIndex = 0, timeMs = 0 } = request
    return checkedIndex >= this.#lastChangeIndex && !this.#hasExpired(timeMs) && this.#keepsQuorum(request)
  }

  /**
   * The requester needs seconds to notice that a member has failed, and an idle member with a failed disk still answers
   * heartbeats. So the leader changes the voters only after a majority of the new ones has stored a new entry. Until then
   * it drops the request, which the requester repeats.
   * Likewise, it promotes a learner only when that has caught up.
   */
  #keepsQuorum({ ticket, change, isForced, timeMs = 0 }: MemberChangeRequest): boolean {
    const { id, role, status } = this.#raft
    const { voters } = status.configuration
    if (role.kind === 'leader' && change.kind === 'promote') return this.#caughtUpLearners().includes(change.id)
    const after = votersAfter(change, voters)
    if (role.kind !== 'leader' || after === undefined || isForced) return true
    const probe = this.#probes.get(ticket)
    if (probe?.term !== role.term) {
      this.#appendProbe(ticket, timeMs)
      return false
    }
    const progress = [{ member: id, match: status.durable }, ...status.peers]
    const stored = progress.filter(({ member, match }) => after.includes(member) && match >= probe.index)
    return 2 * stored.length > after.length
  }

  #appendProbe(ticket: string, timeMs: number): void {
    for (const [other, probe] of this.#probes) if (this.#hasExpired(probe.timeMs)) this.#probes.delete(other)
    const proposal = this.#raft.proposeEmpty()
    if (proposal.kind === 'appended') this.#probes.set(ticket, { timeMs, term: proposal.term, index: proposal.index })
  }

  /** On the leader, proposes promoting one learner to voter, if it has nearly caught up. */
  promoteLearner(appliedIndex: number): void {
    const raft = this.#raft
    // Wait until the last promotion is applied: Raft would turn a second pending change into a useless empty entry.
    if (raft.role.kind !== 'leader' || this.#promotionIndex > appliedIndex) return
    const member = this.#caughtUpLearners().find((id) => this.#promotable.includes(id))
    if (member === undefined) return
    const proposal = raft.proposeChange({ changes: [{ kind: 'add-voter', member }] })
    if (proposal.kind === 'appended') this.#promotionIndex = proposal.index
  }

  #caughtUpLearners(): readonly MemberId[] {
    const { configuration, commit, peers } = this.#raft.status
    return peers
      .filter(({ match, state, isActive }) => isActive && state === 'replicate' && match + promotionLagMax >= commit)
      .map(({ member }) => member)
      .filter((member) => configuration.learners.includes(member))
  }
}
