/**
 * One member of a Raft cluster as a state machine: messages, proposals and ticks go in; what is to be stored, sent and
 * applied comes out of `ready`. It decides everything and does nothing. What it does while it leads is in leadership.ts.
 *
 * @see Raft dissertation (Ongaro 2014); docs/rules/raft.md §1 to §7
 */
import { assert, type Random } from '@cluster/prelude'
import {
  type Configuration,
  type ConfigurationChange,
  changeConfiguration,
  decodeChange,
  encodeChange,
} from './configuration.ts'
import type { Entry, HardState, MemberId } from './entry.ts'
import { Leadership } from './leadership.ts'
import { Members } from './members.ts'
import type {
  AppendEntries,
  Heartbeat,
  InstallSnapshot,
  Message,
  PreVote,
  ReadAnswer,
  RequestPreVote,
  RequestVote,
  TermMessage,
  Vote,
} from './message.ts'
import { Outbox } from './outbox.ts'
import { type Proposal, refused } from './proposal.ts'
import type { RaftLog } from './raft-log.ts'
import { ReadQueue, type WaitingRead } from './read-queue.ts'
import type { Ready, Role } from './ready.ts'
import { type ChosenSettings, completeSettings, type RaftSettings } from './settings.ts'
import { noSnapshot, type Snapshot } from './snapshot.ts'
import { restoreLog } from './stored-state.ts'

/** What a member is made of: its name, chance, and what its disk holds. */
export type RaftOptions = ChosenSettings & {
  readonly id: MemberId
  /** For the election timeout. `{ next: Math.random }`, or a seeded one where runs must repeat. */
  readonly random: Random
  /** The latest one stored. None: a new member, which waits until a leader finds it. Founders have `firstSnapshot`. */
  readonly snapshot?: Snapshot | undefined
  readonly hardState?: HardState | undefined
  /** The stored log. It may begin before the snapshot's index: slow followers get entries from there. */
  readonly entries?: readonly Entry[] | undefined
  /** The last entry that is in the state machine, when that outlives the process. By default the snapshot's. */
  readonly applied?: number | undefined
}

/** How a member stands, for people and for tests. */
export type RaftStatus = {
  readonly role: Role
  readonly votedFor: MemberId | undefined
  readonly commit: number
  readonly applied: number
  readonly firstIndex: number
  readonly lastIndex: number
  readonly configuration: Configuration
  /** Messages that were dropped because they cannot be for this member. */
  readonly misdirected: number
  /** What a leader knows of each other member; empty elsewhere. */
  readonly peers: readonly {
    readonly member: MemberId
    readonly match: number
    readonly state: 'probe' | 'replicate' | 'snapshot'
    readonly isActive: boolean
  }[]
}

export class Raft {
  readonly id: MemberId
  readonly #settings: RaftSettings
  readonly #random: Random
  readonly #log: RaftLog
  readonly #members: Members

  #term: number
  #votedFor: MemberId | undefined
  #role: Role
  /** There while `role.kind` is `leader`. */
  #leadership: Leadership | undefined
  #ticks = 0
  #ticksWithoutLeader = 0
  #electionTimeout = 0
  #misdirected = 0
  /** Reads of this member that the leader is to answer. */
  readonly #forwardedReads = new ReadQueue()
  #nextRead: number

  #outbox = new Outbox()
  #readyNumber = 0
  /** What the last `Ready` said of them. */
  #handedRole: Role
  #handedHardState: HardState
  /** A snapshot that came from a leader and is not installed yet; `readyNumber` is 0 until a `Ready` carries it. */
  #installing: { readonly snapshot: Snapshot; readyNumber: number } | undefined
  /** The `Ready` that carries this candidate's vote for itself: it counts when that is durable. */
  #ownVoteNumber = 0

  /**
   * @throws RaftError raft/invalid-settings
   * @throws RaftError raft/damaged-log
   */
  constructor({ id, random, snapshot = noSnapshot, hardState, entries = [], applied, ...chosen }: RaftOptions) {
    this.id = id
    this.#random = random
    this.#settings = completeSettings(chosen)
    this.#handedHardState = hardState ?? { term: snapshot.term, votedFor: undefined, commit: snapshot.index }
    this.#term = this.#handedHardState.term
    this.#votedFor = this.#handedHardState.votedFor
    this.#log = restoreLog(snapshot, this.#handedHardState, entries, applied ?? snapshot.index)
    this.#members = new Members(id, snapshot, this.#settings)
    for (let index = snapshot.index + 1; index <= this.#log.applied; index += 1) this.#putInForce(index)
    this.#role = { kind: 'follower', leader: undefined, term: this.#term }
    this.#handedRole = this.#role
    // An answer to a question of the process before this one must fit none of this one (§4.4).
    this.#nextRead = Math.floor(random.next() * 2 ** 32) * 2 ** 20
    this.#restartElectionTimer()
  }

  // What goes in

  /** A moment has passed, such as 100 ms. There is no other clock. */
  tick(): void {
    this.#ticks += 1
    if (this.#leadership !== undefined) {
      if (!this.#leadership.tick() || this.#hasHangingDisk) this.#follow(this.#term, undefined)
      return
    }
    // The question or the answer was lost.
    this.#failReads(this.#forwardedReads.takeOlderThan(this.#ticks - this.#settings.electionTicks))
    this.#ticksWithoutLeader += 1
    const isDue = this.#members.isSoleVoter ? !this.#awaitsOwnVote : this.#ticksWithoutLeader >= this.#electionTimeout
    if (isDue) this.campaign()
  }

  /** Whoever needs no other vote waits for its disk: each new election would begin with another write. */
  get #awaitsOwnVote(): boolean {
    return this.#role.kind === 'candidate' && this.#members.get(this.id)?.vote === undefined
  }

  /** Its heartbeats would keep a leader in office that can store nothing (§3.17). Alone, nobody would do better. */
  get #hasHangingDisk(): boolean {
    const since = this.#log.oldestWriteTick ?? this.#ticks
    return this.#ticks - since > this.#settings.electionTicks && !this.#members.isSoleVoter
  }

  /** A message from another member. */
  step(message: Message): void {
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
   * Offers a command to the cluster.
   *
   * @param data opaque; it must not change from now on
   */
  propose(data: Uint8Array): Proposal {
    return this.#offer('command', data)
  }

  /** Offers a membership change. A refused one leaves an empty entry in the log. */
  proposeChange(change: ConfigurationChange): Proposal {
    return this.#offer('configuration', encodeChange(change))
  }

  #offer(kind: 'command' | 'configuration', data: Uint8Array): Proposal {
    if (this.#leadership !== undefined) return this.#leadership.offer(kind, data)
    const { leader } = this.#role
    if (leader === undefined) return refused('no-leader')
    this.#outbox.sendNow.push({ type: 'forward-proposal', from: this.id, to: leader, kind, data })
    return { kind: 'forwarded', to: leader }
  }

  /**
   * Asks for the index that a read must wait for, so that it sees every write that ended before. Dissertation §6.4
   *
   * @returns the `read` that comes back in `Ready.reads`; `failed` if the leader changes or does not answer in time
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

  /** Makes another voter the leader, if it answers in time. Until then nothing can be proposed. Dissertation §3.10 */
  transferLeadership(target: MemberId): void {
    const { leader } = this.#role
    if (this.#leadership !== undefined) this.#leadership.transferTo(target)
    else if (leader !== undefined) {
      this.#outbox.sendNow.push({ type: 'forward-transfer', from: this.id, to: leader, target })
    }
  }

  /** Follows nobody until a leader is heard again, and so helps another member to be elected. */
  forgetLeader(): void {
    if (this.#role.kind === 'follower') this.#become('follower', undefined)
  }

  /** Stands for election now, as if no leader had been heard for long. Does nothing if this member cannot win. */
  campaign(): void {
    if (!this.#canLead) return
    if (this.#settings.preVote && !this.#members.isSoleVoter) this.#askForPreVotes()
    else this.#askForVotes(false)
  }

  /** A message to this member could not be sent. */
  unreachable(member: MemberId): void {
    this.#leadership?.unreachable(member)
  }

  /**
   * The transport is done with a snapshot to this member, whether it arrived or not. The next heartbeat finds out which, and
   * whether the member still has it.
   */
  snapshotEnded(member: MemberId): void {
    this.#leadership?.snapshotEnded(member)
  }

  // Terms

  /** Whether a message of another term is heard at all. One of a later term mostly leads us there. */
  #takesOtherTerm(message: TermMessage): boolean {
    const { type, term, from } = message
    if (term < this.#term) {
      this.#answerOldTerm(message)
      return false
    }
    switch (type) {
      case 'request-pre-vote':
        return !this.#protectsLeader
      case 'request-vote':
        if (this.#protectsLeader && !message.isTransfer) return false
        break
      case 'pre-vote':
        // A promise for a term that nobody has entered yet.
        if (message.isGranted) return true
        break
      case 'append-entries':
      case 'heartbeat':
      case 'install-snapshot':
        this.#follow(term, from)
        return true
      default:
    }
    this.#follow(term, undefined)
    return true
  }

  /** Who leads, or hears a leader, lets nobody disturb it (§2.6). */
  get #protectsLeader(): boolean {
    const { checkQuorum, electionTicks } = this.#settings
    const isHeard = this.#leadership !== undefined || this.#ticksWithoutLeader < electionTicks
    return checkQuorum && this.#role.leader !== undefined && isHeard
  }

  /** Without an answer, a member that is stuck at a higher term would stay deaf for ever (§2.5, §2.7). */
  #answerOldTerm(message: TermMessage): void {
    const { type, from } = message
    if (message.term === 0) this.#misdirected += 1
    else if (type === 'request-pre-vote') this.#answerCandidate('pre-vote', from, this.#term, false)
    else if (type === 'request-vote') this.#answerCandidate('vote', from, this.#term, false)
    else if (type === 'append-entries' || type === 'heartbeat') this.#reject(from, 0, 0, 0)
    else if (type === 'pre-vote') this.#noteVote(message)
  }

  #stepInTerm(message: TermMessage): void {
    switch (message.type) {
      case 'append-entries':
        this.#hearLeader(message.from)
        this.#takeEntries(message)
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
        this.#takeSnapshot(message)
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
    if (this.#role.leader !== leader) this.#follow(this.#term, leader)
    this.#ticksWithoutLeader = 0
  }

  /** Becomes a follower, in this term or a later one. */
  #follow(term: number, leader: MemberId | undefined): void {
    // Another member's wish to lead is no reason to wait longer: with an old log it would keep everybody waiting (§2.4).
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

  /** Each time with another limit, so that two candidates do not meet for ever (§2.1). */
  #restartElectionTimer(): void {
    const { electionTicks } = this.#settings
    this.#ticksWithoutLeader = 0
    this.#electionTimeout = electionTicks + Math.floor(this.#random.next() * electionTicks)
  }

  // Elections: the candidate

  /** §2.2 */
  get #canLead(): boolean {
    const log = this.#log
    return (
      this.#leadership === undefined &&
      this.#installing === undefined &&
      this.#members.isVoter(this.id) &&
      // Who may vote is not known before it is applied.
      !log.hasChange(log.applied, log.committed)
    )
  }

  #askForPreVotes(): void {
    this.#stand('pre-candidate')
    const { lastIndex, lastTerm } = this.#log
    const term = this.#term + 1
    for (const to of this.#otherVoters) {
      this.#outbox.sendAfterSync.push({ type: 'request-pre-vote', from: this.id, to, term, lastIndex, lastTerm })
    }
  }

  #askForVotes(isTransfer: boolean): void {
    this.#enterTerm(this.#term + 1)
    this.#votedFor = this.id
    this.#stand('candidate')
    const { lastIndex, lastTerm } = this.#log
    const question = { type: 'request-vote', from: this.id, term: this.#term, lastIndex, lastTerm, isTransfer } as const
    for (const to of this.#otherVoters) this.#outbox.sendAfterSync.push({ ...question, to })
  }

  #stand(kind: 'pre-candidate' | 'candidate'): void {
    this.#restartElectionTimer()
    this.#become(kind, undefined)
    this.#members.forgetVotes()
    this.#ownVoteNumber = 0
  }

  get #isStanding(): boolean {
    return this.#role.kind === 'candidate' || this.#role.kind === 'pre-candidate'
  }

  get #otherVoters(): readonly MemberId[] {
    return this.#members.peers.map(({ member }) => member).filter((member) => this.#members.isVoter(member))
  }

  #noteVote({ type, from, term, isGranted, commit, commitTerm }: Vote | PreVote): void {
    const log = this.#log
    const isSameLog = log.termAt(commit) === commitTerm
    if (!isGranted && this.#isStanding && isSameLog && log.hasChange(log.committed, commit)) {
      // It asks the wrong members, and would for ever if nobody else can tell it.
      log.commitTo(commit)
      this.#follow(this.#term, undefined)
    }
    const isAsked = this.#role.kind === (type === 'vote' ? 'candidate' : 'pre-candidate')
    if (isAsked && term >= this.#term) this.#countVote(from, isGranted)
  }

  #countVote(voter: MemberId, isGranted: boolean): void {
    const progress = this.#members.get(voter)
    if (progress === undefined) return
    progress.vote ??= isGranted
    const result = this.#members.election
    if (result === 'lost') this.#follow(this.#term, undefined)
    if (result !== 'won') return
    if (this.#role.kind === 'pre-candidate') this.#askForVotes(false)
    else this.#lead()
  }

  #lead(): void {
    this.#become('leader', this.id)
    this.#leadership = new Leadership({
      id: this.id,
      term: this.#term,
      settings: this.#settings,
      log: this.#log,
      members: this.#members,
      outbox: this.#outbox,
    })
  }

  // Elections: the voter

  /** §2.4 */
  #mayVoteFor(candidate: MemberId): boolean {
    return this.#votedFor === candidate || (this.#votedFor === undefined && this.#role.leader === undefined)
  }

  #answerRequestVote({ from, lastIndex, lastTerm }: RequestVote): void {
    const isGranted = this.#mayVoteFor(from) && this.#log.isCompleteIn(lastIndex, lastTerm)
    if (isGranted) {
      this.#votedFor = from
      this.#ticksWithoutLeader = 0
    }
    this.#answerCandidate('vote', from, this.#term, isGranted)
  }

  #answerRequestPreVote({ from, term, lastIndex, lastTerm }: RequestPreVote): void {
    const mayVote = term > this.#term || this.#mayVoteFor(from)
    const isGranted = mayVote && this.#log.isCompleteIn(lastIndex, lastTerm)
    this.#answerCandidate('pre-vote', from, isGranted ? term : this.#term, isGranted)
  }

  #answerCandidate(type: 'vote' | 'pre-vote', to: MemberId, term: number, isGranted: boolean): void {
    const commit = this.#log.committed
    const commitTerm = this.#log.termAt(commit) ?? 0
    this.#outbox.sendAfterSync.push({ type, from: this.id, to, term, isGranted, commit, commitTerm })
  }

  // The follower

  /** §3.5, §3.6 */
  #takeEntries({ from, previousIndex, previousTerm, entries, commit }: AppendEntries): void {
    const log = this.#log
    if (previousIndex < log.committed) {
      this.#accept(from, log.committed)
    } else if (log.termAt(previousIndex) === previousTerm) {
      log.merge(entries)
      const last = previousIndex + entries.length
      // What follows in this log may be of an older leader.
      log.commitTo(Math.min(commit, last))
      this.#accept(from, last)
    } else {
      const hint = log.lastOfTerm(previousIndex, previousTerm)
      this.#reject(from, previousIndex, hint, log.termAt(hint) ?? 0)
    }
  }

  #accept(to: MemberId, index: number): void {
    this.#outbox.sendAfterSync.push({ type: 'append-accepted', from: this.id, to, term: this.#term, index })
  }

  #reject(to: MemberId, previousIndex: number, hintIndex: number, hintTerm: number): void {
    const { id: from } = this
    const term = this.#term
    this.#outbox.sendAfterSync.push({ type: 'append-rejected', from, to, term, previousIndex, hintIndex, hintTerm })
  }

  #answerHeartbeat({ from: to, commit, round }: Heartbeat): void {
    this.#log.commitTo(commit)
    this.#outbox.sendNow.push({ type: 'heartbeat-reply', from: this.id, to, term: this.#term, round })
  }

  /** §6.6 */
  #takeSnapshot({ from, snapshot }: InstallSnapshot): void {
    const log = this.#log
    const { index, term } = snapshot
    // One at a time: the leader asks again when this one is in (§6.8).
    if (this.#installing !== undefined) return
    if (log.termAt(index) === term) {
      log.commitTo(index)
    } else if (index > log.committed) {
      log.restore(snapshot)
      this.#members.restore(snapshot)
      this.#installing = { snapshot, readyNumber: 0 }
    }
    this.#accept(from, log.committed)
  }

  #noteReadAnswer({ read, index }: ReadAnswer): void {
    if (this.#forwardedReads.take(read)) this.#outbox.reads.push({ kind: 'confirmed', read, index })
  }

  #failReads(reads: readonly WaitingRead[]): void {
    for (const { read } of reads) this.#outbox.reads.push({ kind: 'failed', read })
  }

  // What comes out

  /**
   * What is to be done now, or undefined. More may be asked for before the last one is done.
   *
   * Call it after each batch of input, until it is undefined. What came in together leaves together: in one write, and in
   * one message to each follower.
   */
  ready(): Ready | undefined {
    this.#leadership?.send()
    const outbox = this.#outbox
    const number = this.#readyNumber + 1
    const snapshot = this.#installing?.readyNumber === 0 ? this.#installing.snapshot : undefined
    const entries = this.#log.takeUnwritten(number, this.#ticks)
    const committed = this.#log.takeCommitted(this.#settings.appendBytesMax)
    const { term, votedFor, commit } = this.#handedHardState
    const isPromise = term !== this.#term || votedFor !== this.#votedFor
    const isNewState = isPromise || commit !== this.#log.committed
    const isWrite = isNewState || entries.length > 0 || snapshot !== undefined
    if (!isWrite && committed.length === 0 && outbox.isEmpty && this.#role === this.#handedRole) return undefined

    this.#readyNumber = number
    if (this.#installing?.readyNumber === 0) this.#installing.readyNumber = number
    if (this.#isStanding && this.#ownVoteNumber === 0) this.#ownVoteNumber = number
    if (isNewState) {
      this.#handedHardState = { term: this.#term, votedFor: this.#votedFor, commit: this.#log.committed }
    }
    this.#handedRole = this.#role
    this.#leadership?.forgetBytesOf(committed)
    const persist = {
      snapshot,
      entries,
      hardState: isNewState ? this.#handedHardState : undefined,
      sync: isPromise || entries.length > 0 || snapshot !== undefined,
    }
    const { sendNow, sendAfterSync, reads } = outbox.take()
    return { number, persist, sendNow, sendAfterSync, committed, reads, role: this.#role }
  }

  /** Everything in this `Ready` is done: durable, sent and applied. Short for `persisted` and `applied`. */
  advance({ number, committed }: Ready): void {
    this.persisted(number)
    const last = committed[committed.length - 1]
    if (last !== undefined) this.applied(last.index)
  }

  /**
   * `persist` of the `Ready` of this number, and of all before it, is durable. If there was a snapshot in it, the state
   * machine now holds that one.
   */
  persisted(number: number): void {
    assert(number <= this.#readyNumber, 'what is durable was handed out')
    this.#log.persisted(number, this.#ticks)
    if (this.#installing !== undefined && this.#installing.readyNumber > 0 && number >= this.#installing.readyNumber) {
      this.#log.appliedTo(this.#installing.snapshot.index)
      this.#installing = undefined
    }
    if (this.#isStanding && this.#ownVoteNumber > 0 && number >= this.#ownVoteNumber) this.#countVote(this.id, true)
    this.#leadership?.noteDurable()
  }

  /** The state machine has applied everything up to `index`. Membership changes come into force by this. */
  applied(index: number): void {
    for (let at = this.#log.applied + 1; at <= index; at += 1) this.#putInForce(at)
    this.#log.appliedTo(index)
    this.#leadership?.leaveJointByItself()
  }

  #putInForce(index: number): void {
    const entry = this.#log.entryAt(index)
    if (entry?.kind !== 'configuration') return
    const after = changeConfiguration(this.#members.configuration, decodeChange(entry.data))
    // Every member refuses the same changes.
    if (!after.ok) return
    this.#members.change({ index, configuration: after.value }, this.#log.lastIndex)
    const isRemoved = !this.#members.isVoter(this.id) && this.#settings.stepDownOnRemoval
    if (this.#leadership !== undefined && isRemoved) this.#follow(this.#term, undefined)
    this.#leadership?.noteChange()
  }

  // Snapshots

  /**
   * A snapshot of the state machine as it was when it had applied `index`, ready to be stored.
   *
   * A state machine with a thread of its own looks first whether `index` is at least `status.firstIndex - 1`: a snapshot of
   * the leader, which is not installed yet, may have taken the place of that entry.
   *
   * @param data the state, or the name of a file that holds it
   */
  snapshotAt(index: number, data: Uint8Array): Snapshot {
    const term = this.#log.termAt(index)
    // The one in force at that entry, not the latest (§6.7).
    const configuration = this.#members.configurationAt(index)
    const isHeld = term !== undefined && configuration !== undefined && index <= this.#log.applied
    assert(isHeld, `entry ${index} is applied, and not compacted yet`)
    return { index, term, configuration, data }
  }

  /**
   * Forgets the log up to `upTo`, now that a snapshot is durable. Followers that need older entries get the snapshot.
   *
   * @param upTo at most the snapshot's index; less, and followers that are a little slow still get entries
   */
  compact(snapshot: Snapshot, upTo: number = snapshot.index): void {
    assert(upTo <= snapshot.index && snapshot.index <= this.#log.applied, 'only what is in the snapshot is forgotten')
    if (snapshot.index < this.#log.snapshot.index) return
    this.#members.compact(snapshot)
    this.#log.compact(snapshot, upTo)
  }

  /** As it is now. `Ready.role` says when it changes. */
  get role(): Role {
    return this.#role
  }

  // For people and tests

  get status(): RaftStatus {
    const { committed, applied, firstIndex, lastIndex } = this.#log
    const peers = this.#leadership === undefined ? [] : this.#members.peers
    return {
      role: this.#role,
      votedFor: this.#votedFor,
      commit: committed,
      applied,
      firstIndex,
      lastIndex,
      configuration: this.#members.configuration,
      misdirected: this.#misdirected,
      peers: peers.map(({ member, match, state, isActive }) => ({ member, match, state, isActive })),
    }
  }

  /** The term of an entry in the log. Undefined: it is compacted, or not there. */
  termAt(index: number): number | undefined {
    return this.#log.termAt(index)
  }
}
