/**
 * One member of a Raft cluster as a pure state machine. Messages, proposals and ticks go in; `ready` returns what to
 * persist, send and apply. It performs no I/O. The leader's logic is in leadership.ts.
 *
 * @see Raft dissertation (Ongaro 2014); docs/rules/raft.md §1 to §7
 */

import type { Random } from '@cluster/prelude'
import { assert } from '@cluster/prelude'
import { rules } from './arguments.ts'
import {
  type Configuration,
  type ConfigurationChange,
  changeConfiguration,
  decodeChange,
  encodeChange,
} from './configuration.ts'
import { type Entry, emptyEntryData, type HardState, type MemberId } from './entry.ts'
import { validate } from './errors.ts'
import { LeaderState } from './leadership.ts'
import { ProgressTracker } from './members.ts'
import type {
  AppendEntries,
  Heartbeat,
  InstallSnapshot,
  Message,
  MessageWithTerm,
  PreVote,
  ReadIndexResponse,
  RequestPreVote,
  RequestVote,
  Vote,
} from './message.ts'
import { Outbox } from './outbox.ts'
import { type ProposalResult, refusedProposal } from './proposal.ts'
import type { RaftLog } from './raft-log.ts'
import { ReadQueue, type WaitingRead } from './read-queue.ts'
import type { Ready, Role } from './ready.ts'
import { applyRaftDefaults, type PartialRaftSettings, type RaftSettings } from './settings.ts'
import { noSnapshot, type Snapshot } from './snapshot.ts'
import { restoreLog } from './stored-state.ts'

/** A member's ID, source of randomness and stored state. */
export type RaftOptions = PartialRaftSettings & {
  readonly id: MemberId
  /** Randomizes the election timeout: `{ next: Math.random }`, or a seeded source for reproducible runs. */
  readonly random: Random
  /** The latest stored snapshot. Founders use `firstSnapshot`; a joining member has none and waits for the leader. */
  readonly snapshot?: Snapshot | undefined
  readonly hardState?: HardState | undefined
  /** The stored log. It may begin before the snapshot's index: slow followers get entries from there. */
  readonly entries?: readonly Entry[] | undefined
  /** The last applied index, for a state machine that is itself durable. Default: the snapshot's index. */
  readonly applied?: number | undefined
}

/** A member's state, for diagnostics and tests. */
export type RaftStatus = {
  readonly role: Role
  readonly votedFor: MemberId | undefined
  readonly commit: number
  readonly applied: number
  readonly firstIndex: number
  readonly lastIndex: number
  /** The last entry that the driver has reported as persisted. */
  readonly durable: number
  readonly configuration: Configuration
  /** The number of messages that were dropped because they were addressed to another member, or had term 0. */
  readonly misdirected: number
  /** The index of a committed entry that differs from the leader's. The member then takes no entries and no snapshot. */
  readonly divergedIndex?: number | undefined
  /** The leader's replication progress for each other member; empty on other members. */
  readonly peers: readonly {
    readonly member: MemberId
    readonly match: number
    readonly state: 'probe' | 'replicate' | 'snapshot'
    readonly isActive: boolean
  }[]
}

/**
 * One member of a Raft cluster, without I/O. Feed it with `tick`, `step` and `propose`. Then take each batch from
 * `ready`, store, send and apply what it holds, and confirm that with `advance`.
 */
export class Raft {
  readonly id: MemberId
  readonly #settings: RaftSettings
  readonly #random: Random
  readonly #log: RaftLog
  readonly #members: ProgressTracker

  #term: number
  #votedFor: MemberId | undefined
  #role: Role
  /** Set exactly while this member is the leader. */
  #leadership: LeaderState | undefined
  #ticks = 0
  #ticksWithoutLeader = 0
  #electionTimeout = 0
  /** The pause that the leader has announced, if its latest message was a heartbeat with one. */
  #pauseTicks: number | undefined
  #misdirected = 0
  #divergedIndex: number | undefined
  /** Local reads that were forwarded to the leader and await its answer. */
  readonly #forwardedReads = new ReadQueue()
  #nextRead: number

  #outbox = new Outbox()
  #readyNumber = 0
  /** The role and hard state as of the last `Ready`. */
  #handedRole: Role
  #handedHardState: HardState
  /** A snapshot that came from a leader and is not installed yet; `readyNumber` is 0 until a `Ready` carries it. */
  #installing: { readonly snapshot: Snapshot; readyNumber: number } | undefined
  /** The `Ready` batch that persists this candidate's vote for itself. The vote counts only once it is durable. */
  #ownVoteNumber = 0

  /**
   * @throws RaftError raft/invalid-argument, as every method does for a wrong argument
   * @throws RaftError raft/invalid-settings
   * @throws RaftError raft/damaged-log
   */
  constructor(options: RaftOptions) {
    validate.members('options', options, rules.options)
    const { id, random, snapshot = noSnapshot, hardState, entries = [], applied, ...chosen } = options
    this.id = id
    this.#random = random
    this.#settings = applyRaftDefaults(chosen)
    this.#handedHardState = hardState ?? { term: snapshot.term, votedFor: undefined, commit: snapshot.index }
    this.#term = this.#handedHardState.term
    this.#votedFor = this.#handedHardState.votedFor
    this.#log = restoreLog(snapshot, this.#handedHardState, entries, applied ?? snapshot.index)
    this.#members = new ProgressTracker(id, snapshot, this.#settings)
    for (let index = snapshot.index + 1; index <= this.#log.applied; index += 1) this.#applyMembershipChange(index)
    this.#role = { kind: 'follower', leader: undefined, term: this.#term }
    this.#handedRole = this.#role
    // Start read IDs at a random value, so that a late answer to the previous process matches no read of this one
    // (docs/rules/raft.md §4.4).
    this.#nextRead = Math.floor(random.next() * 2 ** 32) * 2 ** 20
    this.#restartElectionTimer()
  }

  // Inputs: ticks, messages and proposals

  /** Advances the logical clock by one tick, such as 100 ms. Raft uses no other clock. */
  tick(): void {
    this.#ticks += 1
    if (this.#leadership !== undefined) {
      if (!this.#leadership.tick() || this.#hasStalledDisk) this.#becomeFollower(this.#term, undefined)
      return
    }
    // Time out forwarded reads whose request or answer was lost.
    this.#failReads(this.#forwardedReads.takeOlderThan(this.#ticks - this.#settings.electionTicks))
    this.#ticksWithoutLeader += 1
    const isDue = this.#members.isSoleVoter ? !this.#awaitsOwnVote : this.#ticksWithoutLeader >= this.#campaignTicks
    if (isDue) this.campaign()
  }

  /**
   * The number of ticks, at least 1, until one may have an effect. A caller may sleep through them, and must then make
   * the `tick` calls for the time that has passed before any other input. After a stall of its process it makes no more
   * than this many, so that the leader has time to be heard.
   */
  get ticksUntilDue(): number {
    if (this.#leadership !== undefined) return Math.max(1, this.#leadership.ticksUntilDue)
    if (this.#role.leader === undefined) return 1
    const { electionTicks, heartbeatTicks } = this.#settings
    const overdueTicks = (this.#pauseTicks ?? 0) + heartbeatTicks + Math.floor(electionTicks / 5)
    const readTimeoutTick = this.#forwardedReads.oldestTick + electionTicks + 1
    return Math.max(1, Math.min(overdueTicks - this.#ticksWithoutLeader, readTimeoutTick - this.#ticks))
  }

  /**
   * The ticks without a leader after which this member campaigns. An announced pause is added, so a heartbeat may be as
   * late as ever. The random part shrinks instead, so an election begins as soon after a failure as without pauses.
   *
   * @see docs/decisions/048-idle-members.md
   */
  get #campaignTicks(): number {
    if (this.#pauseTicks === undefined) return this.#electionTimeout
    const { electionTicks } = this.#settings
    return electionTicks + this.#pauseTicks + Math.floor(0.3 * (this.#electionTimeout - electionTicks))
  }

  /** A sole voter waits for its own vote to become durable, because campaigning again would only queue more writes. */
  get #awaitsOwnVote(): boolean {
    return this.#role.kind === 'candidate' && this.#members.get(this.id)?.vote === undefined
  }

  /**
   * Whether a write has been pending for an election timeout. The leader then steps down, or its heartbeats would block
   * a new election (docs/rules/raft.md §3.17). A sole voter never does.
   */
  get #hasStalledDisk(): boolean {
    const since = this.#log.oldestWriteTick ?? this.#ticks
    return this.#ticks - since > this.#settings.electionTicks && !this.#members.isSoleVoter
  }

  /** Processes a message from another member. */
  step(message: Message): void {
    // The rule is evaluated only for a suspect value, because this method runs for every message.
    if (message?.type === undefined) validate.argument('message', message, rules.message)
    if (message.to !== this.id) {
      this.#misdirected += 1
      return
    }
    switch (message.type) {
      case 'forward-proposal':
        this.#offer(message.kind, message.data)
        break
      case 'forward-read':
        this.#leadership?.queueRead(message.read, message.from, this.#ticks)
        break
      case 'forward-transfer':
        this.transferLeadership(message.target)
        break
      default:
        if (message.term === this.#term || this.#takesOtherTerm(message)) this.#stepInTerm(message)
    }
  }

  /**
   * Proposes a command. A follower forwards it to the leader.
   *
   * @param data opaque; the caller must not modify it afterwards
   */
  propose(data: Uint8Array): ProposalResult {
    validate.argument('data', data, rules.data)
    return this.#offer('command', data)
  }

  /** Proposes a membership change. If the leader refuses it as invalid, an empty entry is appended instead. */
  proposeChange(change: ConfigurationChange): ProposalResult {
    validate.members('change', change, rules.change)
    return this.#offer('configuration', encodeChange(change))
  }

  /** On the leader, appends an empty entry. A member that acknowledges it has shown that its disk takes writes. */
  proposeEmpty(): ProposalResult {
    return this.#leadership?.offer('empty', emptyEntryData) ?? refusedProposal('no-leader')
  }

  #offer(kind: 'command' | 'configuration', data: Uint8Array): ProposalResult {
    if (this.#leadership !== undefined) return this.#leadership.offer(kind, data)
    const { leader } = this.#role
    if (leader === undefined) return refusedProposal('no-leader')
    this.#outbox.sendNow.push({ type: 'forward-proposal', from: this.id, to: leader, kind, data })
    return { kind: 'forwarded', to: leader }
  }

  /**
   * Requests the index that must be applied before a linearizable read is served (ReadIndex). Dissertation §6.4
   *
   * @returns the ID of the result in `Ready.reads`, which is `failed` if the leader changes or does not answer in time
   */
  readIndex(): number {
    const read = this.#nextRead
    this.#nextRead += 1
    const { leader } = this.#role
    if (this.#leadership !== undefined) {
      this.#leadership.queueRead(read, this.id, this.#ticks)
    } else if (leader === undefined) {
      this.#outbox.reads.push({ kind: 'failed', read })
    } else {
      this.#forwardedReads.add({ read, from: this.id, tick: this.#ticks, index: 0, round: 0 })
      this.#outbox.sendNow.push({ type: 'forward-read', from: this.id, to: leader, read })
    }
    return read
  }

  /** Transfers leadership to a voter, if it responds in time. Proposals are refused meanwhile. Dissertation §3.10 */
  transferLeadership(target: MemberId): void {
    validate.argument('target', target, rules.id)
    const { leader } = this.#role
    if (this.#leadership !== undefined) this.#leadership.transferTo(target)
    else if (leader !== undefined) {
      this.#outbox.sendNow.push({ type: 'forward-transfer', from: this.id, to: leader, target })
    }
  }

  /** Drops the current leader and its lease, so that this follower can vote for another candidate at once. */
  forgetLeader(): void {
    if (this.#role.kind === 'follower') this.#become('follower', undefined)
  }

  /** Starts an election now, as if the election timeout had passed. Does nothing if this member may not be leader. */
  campaign(): void {
    if (!this.#canLead) return
    if (this.#settings.preVote && !this.#members.isSoleVoter) this.#askForPreVotes()
    else this.#askForVotes(false)
  }

  /** Reports that a message to `member` could not be sent. */
  unreachable(member: MemberId): void {
    validate.argument('member', member, rules.id)
    this.#leadership?.unreachable(member)
  }

  /** Reports that a snapshot transfer has succeeded or failed. The next heartbeat finds out what the member has. */
  snapshotEnded(member: MemberId): void {
    validate.argument('member', member, rules.id)
    this.#leadership?.snapshotEnded(member)
  }

  // Handling of messages from other terms

  /** Handles a message from another term; returns whether to process it. A higher term usually makes us a follower. */
  #takesOtherTerm(message: MessageWithTerm): boolean {
    const { type, term, from } = message
    if (term < this.#term) {
      this.#answerOldTerm(message)
      return false
    }
    switch (type) {
      case 'request-pre-vote':
        return !this.#hasLeaderLease
      case 'request-vote':
        if (this.#hasLeaderLease && !message.isTransfer) return false
        break
      case 'pre-vote':
        // A granted pre-vote carries the future term that we asked about, so we do not enter it yet.
        if (message.isGranted) return true
        break
      case 'append-entries':
      case 'heartbeat':
      case 'install-snapshot':
        this.#becomeFollower(term, from)
        return true
      default:
    }
    this.#becomeFollower(term, undefined)
    return true
  }

  /**
   * The leader lease of CheckQuorum: a leader, or a follower that heard from one recently, ignores vote requests
   * (docs/rules/raft.md §2.6).
   */
  get #hasLeaderLease(): boolean {
    const { checkQuorum, electionTicks } = this.#settings
    const isHeard = this.#leadership !== undefined || this.#ticksWithoutLeader < electionTicks
    return checkQuorum && this.#role.leader !== undefined && isHeard
  }

  /**
   * Replies to a message from an older term, so that its sender learns ours. Otherwise a member with a higher term
   * could never rejoin (docs/rules/raft.md §2.5, §2.7).
   */
  #answerOldTerm(message: MessageWithTerm): void {
    const { type, from } = message
    if (message.term === 0) this.#misdirected += 1
    else if (type === 'request-pre-vote') this.#answerCandidate('pre-vote', from, this.#term, false)
    else if (type === 'request-vote') this.#answerCandidate('vote', from, this.#term, false)
    else if (type === 'append-entries' || type === 'heartbeat') this.#reject(from, 0, 0, 0)
    else if (type === 'pre-vote') this.#noteVote(message)
  }

  #stepInTerm(message: MessageWithTerm): void {
    switch (message.type) {
      case 'append-entries':
        this.#hearLeader(message.from)
        this.#handleAppendEntries(message)
        break
      case 'append-accepted':
        this.#leadership?.noteAccepted(message)
        break
      case 'append-rejected':
        this.#leadership?.noteRejected(message)
        break
      case 'heartbeat':
        this.#hearLeader(message.from)
        this.#answerHeartbeat(message)
        break
      case 'heartbeat-reply':
        this.#leadership?.noteHeartbeatReply(message)
        break
      case 'install-snapshot':
        this.#hearLeader(message.from)
        this.#handleInstallSnapshot(message)
        break
      case 'request-vote':
        this.#answerRequestVote(message)
        break
      case 'request-pre-vote':
        this.#answerRequestPreVote(message)
        break
      case 'vote':
      case 'pre-vote':
        this.#noteVote(message)
        break
      case 'timeout-now':
        if (this.#role.kind === 'follower' && this.#canLead) this.#askForVotes(true)
        break
      case 'read-answer':
        this.#noteReadAnswer(message)
        break
      default:
        message satisfies never
    }
  }

  #hearLeader(leader: MemberId): void {
    assert(this.#leadership === undefined, `one leader a term, not ${this.id} and ${leader}`)
    if (this.#role.leader !== leader) this.#becomeFollower(this.#term, leader)
    this.#resetElectionTimer()
  }

  #resetElectionTimer(): void {
    this.#ticksWithoutLeader = 0
    this.#pauseTicks = undefined
  }

  /** Becomes a follower, in this term or a later one. */
  #becomeFollower(term: number, leader: MemberId | undefined): void {
    // A vote request does not reset the timer: a candidate with a stale log could otherwise delay elections forever
    // (docs/rules/raft.md §2.4).
    if (leader !== undefined || this.#leadership !== undefined) this.#restartElectionTimer()
    this.#leadership?.failReads()
    this.#leadership = undefined
    if (term !== this.#term) this.#enterTerm(term)
    this.#become('follower', leader)
  }

  #enterTerm(term: number): void {
    assert(term > this.#term, 'terms never decrease')
    this.#term = term
    this.#votedFor = undefined
    this.#failReads(this.#forwardedReads.takeAll())
  }

  #become(kind: Role['kind'], leader: MemberId | undefined): void {
    const role = this.#role
    if (role.kind === kind && role.leader === leader && role.term === this.#term) return
    this.#role = { kind, leader, term: this.#term }
  }

  /** Draws a new random timeout each time, so that split votes do not repeat (docs/rules/raft.md §2.1). */
  #restartElectionTimer(): void {
    const { electionTicks } = this.#settings
    this.#resetElectionTimer()
    this.#electionTimeout = electionTicks + Math.floor(this.#random.next() * electionTicks)
  }

  // Elections: the candidate

  /** Whether this member may start an election (docs/rules/raft.md §2.2). */
  get #canLead(): boolean {
    const log = this.#log
    return (
      this.#leadership === undefined &&
      this.#installing === undefined &&
      this.#members.isVoter(this.id) &&
      // The set of voters is uncertain until committed membership changes are applied.
      !log.hasChange(log.applied, log.committed)
    )
  }

  #askForPreVotes(): void {
    this.#becomeCandidate('pre-candidate')
    const { lastIndex, lastTerm } = this.#log
    const term = this.#term + 1
    for (const to of this.#otherVoters) {
      this.#outbox.sendAfterSync.push({ type: 'request-pre-vote', from: this.id, to, term, lastIndex, lastTerm })
    }
  }

  #askForVotes(isTransfer: boolean): void {
    this.#enterTerm(this.#term + 1)
    this.#votedFor = this.id
    this.#becomeCandidate('candidate')
    const { lastIndex, lastTerm } = this.#log
    const question = { type: 'request-vote', from: this.id, term: this.#term, lastIndex, lastTerm, isTransfer } as const
    for (const to of this.#otherVoters) this.#outbox.sendAfterSync.push({ ...question, to })
  }

  #becomeCandidate(kind: 'pre-candidate' | 'candidate'): void {
    this.#restartElectionTimer()
    this.#become(kind, undefined)
    this.#members.forgetVotes()
    this.#ownVoteNumber = 0
  }

  get #isCampaigning(): boolean {
    return this.#role.kind === 'candidate' || this.#role.kind === 'pre-candidate'
  }

  get #otherVoters(): readonly MemberId[] {
    return this.#members.peers.map(({ member }) => member).filter((member) => this.#members.isVoter(member))
  }

  #noteVote({ type, from, term, isGranted, commit, commitTerm }: Vote | PreVote): void {
    const log = this.#log
    const isSameLog = log.termAt(commit) === commitTerm
    if (!isGranted && this.#isCampaigning && isSameLog && log.hasChange(log.committed, commit)) {
      // This candidate missed a committed membership change and asks the wrong voters, so it adopts the voter's commit
      // index.
      log.commitTo(commit)
      this.#becomeFollower(this.#term, undefined)
    }
    const isAsked = this.#role.kind === (type === 'vote' ? 'candidate' : 'pre-candidate')
    if (isAsked && term >= this.#term) this.#countVote(from, isGranted)
  }

  #countVote(voter: MemberId, isGranted: boolean): void {
    const progress = this.#members.get(voter)
    if (progress === undefined) return
    progress.vote ??= isGranted
    const result = this.#members.election
    if (result === 'lost') this.#becomeFollower(this.#term, undefined)
    if (result !== 'won') return
    if (this.#role.kind === 'pre-candidate') this.#askForVotes(false)
    else this.#becomeLeader()
  }

  #becomeLeader(): void {
    this.#become('leader', this.id)
    this.#leadership = new LeaderState({
      id: this.id,
      term: this.#term,
      settings: this.#settings,
      log: this.#log,
      members: this.#members,
      outbox: this.#outbox,
    })
  }

  // Elections: the voter

  /** At most one vote per term, and none if this term's leader is known (docs/rules/raft.md §2.4). */
  #mayVoteFor(candidate: MemberId): boolean {
    return this.#votedFor === candidate || (this.#votedFor === undefined && this.#role.leader === undefined)
  }

  #answerRequestVote({ from, lastIndex, lastTerm }: RequestVote): void {
    const isGranted = this.#mayVoteFor(from) && this.#log.isUpToDate(lastIndex, lastTerm)
    if (isGranted) {
      this.#votedFor = from
      this.#resetElectionTimer()
    }
    this.#answerCandidate('vote', from, this.#term, isGranted)
  }

  #answerRequestPreVote({ from, term, lastIndex, lastTerm }: RequestPreVote): void {
    const mayVote = term > this.#term || this.#mayVoteFor(from)
    const isGranted = mayVote && this.#log.isUpToDate(lastIndex, lastTerm)
    this.#answerCandidate('pre-vote', from, isGranted ? term : this.#term, isGranted)
  }

  #answerCandidate(type: 'vote' | 'pre-vote', to: MemberId, term: number, isGranted: boolean): void {
    const commit = this.#log.committed
    const commitTerm = this.#log.termAt(commit) ?? 0
    this.#outbox.sendAfterSync.push({ type, from: this.id, to, term, isGranted, commit, commitTerm })
  }

  // The follower's side of log replication

  /** Handles AppendEntries on a follower (docs/rules/raft.md §3.5, §3.6). */
  #handleAppendEntries({ from, previousIndex, previousTerm, entries, commit }: AppendEntries): void {
    const log = this.#log
    if (previousIndex <= log.committed)
      this.#divergedIndex ??= this.#findCommittedConflict(previousIndex, previousTerm, entries)
    // Taking the leader's entries would mix two histories.
    if (this.#divergedIndex !== undefined) return
    if (previousIndex < log.committed) {
      this.#accept(from, log.committed)
    } else if (log.termAt(previousIndex) === previousTerm) {
      log.merge(entries)
      const last = previousIndex + entries.length
      // Entries after `last` in our log may come from an older leader, so they must not be committed.
      log.commitTo(Math.min(commit, last))
      this.#accept(from, last)
    } else {
      const hint = log.lastOfTerm(previousIndex, previousTerm)
      this.#reject(from, previousIndex, hint, log.termAt(hint) ?? 0)
    }
  }

  /** The first committed entry that the leader has with another term. That needs a majority that has lost its writes. */
  #findCommittedConflict(
    previousIndex: number,
    previousTerm: number,
    entries: AppendEntries['entries'],
  ): number | undefined {
    const last = Math.min(this.#log.committed, previousIndex + entries.length)
    for (let index = previousIndex; index <= last; index++) {
      const theirs = index === previousIndex ? previousTerm : entries[index - previousIndex - 1]?.term
      if ((this.#log.termAt(index) ?? theirs) !== theirs) return index
    }
    return undefined
  }

  #accept(to: MemberId, index: number): void {
    this.#outbox.sendAfterSync.push({ type: 'append-accepted', from: this.id, to, term: this.#term, index })
  }

  #reject(to: MemberId, previousIndex: number, hintIndex: number, hintTerm: number): void {
    const { id: from } = this
    const term = this.#term
    this.#outbox.sendAfterSync.push({ type: 'append-rejected', from, to, term, previousIndex, hintIndex, hintTerm })
  }

  #answerHeartbeat({ from: to, commit, round, pauseTicks }: Heartbeat): void {
    const { heartbeatTicks, idleHeartbeatTicks } = this.#settings
    this.#log.commitTo(commit)
    this.#pauseTicks = pauseTicks
    const reply = { type: 'heartbeat-reply', from: this.id, to, term: this.#term, round } as const
    this.#outbox.sendNow.push(idleHeartbeatTicks > heartbeatTicks ? { ...reply, allowsPause: true } : reply)
  }

  /** Handles InstallSnapshot on a follower (docs/rules/raft.md §6.6). */
  #handleInstallSnapshot({ from, snapshot }: InstallSnapshot): void {
    const log = this.#log
    const { index, term } = snapshot
    // Install one snapshot at a time; the leader retries afterwards (docs/rules/raft.md §6.8).
    if (this.#installing !== undefined || this.#divergedIndex !== undefined) return
    if (log.termAt(index) === term) {
      log.commitTo(index)
    } else if (index > log.committed) {
      log.restore(snapshot)
      this.#members.restore(snapshot)
      this.#installing = { snapshot, readyNumber: 0 }
    }
    this.#accept(from, log.committed)
  }

  #noteReadAnswer({ read, index }: ReadIndexResponse): void {
    if (this.#forwardedReads.take(read)) this.#outbox.reads.push({ kind: 'confirmed', read, index })
  }

  #failReads(reads: readonly WaitingRead[]): void {
    for (const { read } of reads) this.#outbox.reads.push({ kind: 'failed', read })
  }

  // Output: the `Ready` batches that the caller persists, sends and applies

  /**
   * Returns the pending work, or undefined if there is none. It may be called again before the previous `Ready` is
   * done.
   *
   * Call it after each batch of input until it returns undefined. A batch of input results in one write and one message
   * to each follower.
   */
  ready(): Ready | undefined {
    this.#leadership?.send()
    const outbox = this.#outbox
    const number = this.#readyNumber + 1
    const snapshot = this.#installing?.readyNumber === 0 ? this.#installing.snapshot : undefined
    const entries = this.#log.takeUnwritten(number, this.#ticks)
    const committed = this.#log.takeCommitted(this.#settings.appendBytesMax)
    const { term, votedFor, commit } = this.#handedHardState
    const hasNewTermOrVote = term !== this.#term || votedFor !== this.#votedFor
    const isNewState = hasNewTermOrVote || commit !== this.#log.committed
    const isWrite = isNewState || entries.length > 0 || snapshot !== undefined
    if (!isWrite && committed.length === 0 && outbox.isEmpty && this.#role === this.#handedRole) return undefined

    this.#readyNumber = number
    if (this.#installing?.readyNumber === 0) this.#installing.readyNumber = number
    if (this.#isCampaigning && this.#ownVoteNumber === 0) this.#ownVoteNumber = number
    if (isNewState) {
      this.#handedHardState = { term: this.#term, votedFor: this.#votedFor, commit: this.#log.committed }
    }
    this.#handedRole = this.#role
    this.#leadership?.reduceUncommittedSize(committed)
    const persist = {
      snapshot,
      entries,
      hardState: isNewState ? this.#handedHardState : undefined,
      sync: hasNewTermOrVote || entries.length > 0 || snapshot !== undefined,
    }
    const { sendNow, sendAfterSync, reads } = outbox.take()
    return { number, persist, sendNow, sendAfterSync, committed, reads, role: this.#role }
  }

  /** Everything in this `Ready` is done: durable, sent and applied. Short for `persisted` and `applied`. */
  advance(ready: Ready): void {
    validate.argument('ready', ready, rules.ready)
    const { number, committed } = ready
    this.persisted(number)
    const last = committed[committed.length - 1]
    if (last !== undefined) this.applied(last.index)
  }

  /**
   * Reports that the `persist` of this `Ready` and of all earlier ones is durable. If one had a snapshot, the state
   * machine must have installed it.
   */
  persisted(number: number): void {
    validate.argument('number', number, rules.index)
    assert(number <= this.#readyNumber, 'what is durable was handed out')
    this.#log.persisted(number, this.#ticks)
    if (this.#installing !== undefined && this.#installing.readyNumber > 0 && number >= this.#installing.readyNumber) {
      this.#log.appliedTo(this.#installing.snapshot.index)
      this.#installing = undefined
    }
    if (this.#isCampaigning && this.#ownVoteNumber > 0 && number >= this.#ownVoteNumber) this.#countVote(this.id, true)
    this.#leadership?.noteDurable()
  }

  /** Reports that the state machine has applied all entries up to `index`. Membership changes take effect here. */
  applied(index: number): void {
    validate.argument('index', index, rules.index)
    for (let at = this.#log.applied + 1; at <= index; at += 1) this.#applyMembershipChange(at)
    this.#log.appliedTo(index)
    this.#leadership?.autoLeaveJoint()
  }

  #applyMembershipChange(index: number): void {
    const entry = this.#log.entryAt(index)
    if (entry?.kind !== 'configuration') return
    const after = changeConfiguration(this.#members.configuration, decodeChange(entry.data))
    // An invalid change is skipped; every member makes the same decision.
    if (!after.ok) return
    this.#members.change({ index, configuration: after.value }, this.#log.lastIndex)
    const isRemoved = !this.#members.isVoter(this.id) && this.#settings.stepDownOnRemoval
    if (this.#leadership !== undefined && isRemoved) this.#becomeFollower(this.#term, undefined)
    this.#leadership?.noteChange()
  }

  // Snapshots

  /**
   * Builds the snapshot for the state machine's state at `index`, ready to be stored.
   *
   * A state machine on its own thread must first check that `index` is at least `status.firstIndex - 1`: a snapshot
   * from the leader that is not installed yet may have replaced that entry.
   *
   * @param data the state, or the name of a file that holds it
   */
  snapshotAt(index: number, data: Uint8Array): Snapshot {
    validate.argument('index', index, rules.index)
    validate.argument('data', data, rules.data)
    const term = this.#log.termAt(index)
    // Use the configuration as of that entry, not the latest one (docs/rules/raft.md §6.7).
    const configuration = this.#members.configurationAt(index)
    const isHeld = term !== undefined && configuration !== undefined && index <= this.#log.applied
    assert(isHeld, `entry ${index} is applied, and not compacted yet`)
    return { index, term, configuration, data }
  }

  /**
   * Compacts the log up to `upTo` after a snapshot is durable. Followers that need older entries get the snapshot.
   *
   * @param upTo at most the snapshot's index; a lower value keeps entries for slightly slow followers
   */
  compact(snapshot: Snapshot, upTo: number = snapshot?.index): void {
    validate.argument('snapshot', snapshot, rules.snapshot)
    assert(upTo <= snapshot.index && snapshot.index <= this.#log.applied, 'only what is in the snapshot is forgotten')
    if (snapshot.index < this.#log.snapshot.index) return
    this.#members.compact(snapshot)
    this.#log.compact(snapshot, upTo)
  }

  /** The current role. `Ready.role` reports changes. */
  get role(): Role {
    return this.#role
  }

  // Diagnostics

  get status(): RaftStatus {
    const { committed, applied, firstIndex, lastIndex, durable } = this.#log
    const peers = this.#leadership === undefined ? [] : this.#members.peers
    return {
      role: this.#role,
      votedFor: this.#votedFor,
      commit: committed,
      applied,
      firstIndex,
      lastIndex,
      durable,
      configuration: this.#members.configuration,
      misdirected: this.#misdirected,
      divergedIndex: this.#divergedIndex,
      peers: peers.map(({ member, match, state, isActive }) => ({ member, match, state, isActive })),
    }
  }

  /** The term of an entry in the log. Undefined: it is compacted, or not there. */
  termAt(index: number): number | undefined {
    return this.#log.termAt(index)
  }
}
