/**
 * The leader's state and logic: log replication, commit, ReadIndex and leadership transfer. It is created when an
 * election is won and dropped when the leader steps down.
 *
 * @see docs/rules/raft.md §3 to §5
 */
import { changeConfiguration, decodeChange, encodeChange, isJoint } from './configuration.ts'
import { type Entry, emptyEntryData, type MemberId } from './entry.ts'
import type { ProgressTracker } from './members.ts'
import type { AppendAccepted, AppendRejected, Heartbeat, HeartbeatReply } from './message.ts'
import type { Outbox } from './outbox.ts'
import type { Progress } from './progress.ts'
import { type ProposalRefusalReason, type ProposalResult, refusedProposal } from './proposal.ts'
import type { RaftLog } from './raft-log.ts'
import { ReadQueue } from './read-queue.ts'
import type { RaftSettings } from './settings.ts'

export type LeaderStateDependencies = {
  readonly id: MemberId
  readonly term: number
  readonly settings: RaftSettings
  readonly log: RaftLog
  readonly members: ProgressTracker
  readonly outbox: Outbox
}

const noEntries: readonly Entry[] = []

export class LeaderState {
  readonly #id: MemberId
  readonly #term: number
  readonly #settings: RaftSettings
  readonly #log: RaftLog
  readonly #members: ProgressTracker
  readonly #outbox: Outbox

  /**
   * The index of this term's no-op entry. Entries of earlier terms commit only through it, never by counting replicas
   * (docs/rules/raft.md §2.9).
   */
  readonly #termStart: number
  /** Membership changes are refused until this index is applied (etcd's `pendingConfIndex`). */
  #pendingChangeIndex: number
  #uncommittedBytes = 0
  /** The target of a leadership transfer. Proposals are refused while it is set. */
  #transferee: MemberId | undefined
  #ticksSinceCheck = 0
  #ticksSinceRound = 0
  /** The number of the latest heartbeat round. */
  #round = 0
  /** The latest round that has restarted the timer, and whether an append has been sent since. */
  #timedRound = 0
  #hasReplicated = false
  /** Whether the followers have been told that the next heartbeat comes only after `idleHeartbeatTicks`. */
  #isPausing = false
  readonly #reads = new ReadQueue()

  constructor({ id, term, settings, log, members, outbox }: LeaderStateDependencies) {
    this.#id = id
    this.#term = term
    this.#settings = settings
    this.#log = log
    this.#members = members
    this.#outbox = outbox
    members.reset(log.lastIndex + 1)
    this.#append('empty', emptyEntryData)
    this.#termStart = log.lastIndex
    this.#pendingChangeIndex = log.lastIndex
    this.noteDurable()
  }

  /**
   * Advances the leader's timers. Returns false if CheckQuorum fails: no majority was active for an election timeout,
   * so the leader must step down (docs/rules/raft.md §2.6).
   */
  tick(): boolean {
    const { electionTicks, checkQuorum } = this.#settings
    this.#ticksSinceCheck += 1
    this.#ticksSinceRound += 1
    if (this.#ticksSinceCheck >= electionTicks) {
      this.#ticksSinceCheck = 0
      this.#transferee = undefined
      const isHeard = this.#members.takeQuorumActive()
      if (checkQuorum && !isHeard) return false
      this.autoLeaveJoint()
    }
    if (this.#ticksUntilRound <= 0) this.#beginTimedRound()
    return true
  }

  /** The number of ticks until the next heartbeat or CheckQuorum. */
  get ticksUntilDue(): number {
    return Math.min(this.#ticksUntilRound, this.#settings.electionTicks - this.#ticksSinceCheck)
  }

  get #ticksUntilRound(): number {
    const { heartbeatTicks, idleHeartbeatTicks } = this.#settings
    return (this.#isPausing ? idleHeartbeatTicks : heartbeatTicks) - this.#ticksSinceRound
  }

  /** Adds all appends and heartbeats that can be sent now to the outbox. */
  send(): void {
    this.#replicate()
    // All reads queued since the last call share one heartbeat round.
    if (this.#reads.lastRound !== this.#round + 1) return
    // In the second half of a pause, it replaces the round that would end the pause.
    if (this.#isPausing && 2 * this.#ticksSinceRound > this.#settings.idleHeartbeatTicks) this.#beginTimedRound()
    else this.#beginRound()
  }

  // Replication

  #replicate(): void {
    for (const peer of this.#members.peers) this.#replicateTo(peer)
  }

  /** Sends a follower the entries that it lacks, as far as flow control allows. */
  #replicateTo(peer: Progress): void {
    const log = this.#log
    while (!peer.isPaused && peer.state !== 'snapshot') {
      const isFull = peer.state === 'replicate' && peer.window.isFull
      const hasEntries = !isFull && peer.next <= log.lastIndex
      const hasCommit = !isFull && peer.commitSent < Math.min(log.committed, peer.next - 1)
      if (!hasEntries && !hasCommit && !peer.isDue) return
      // An append puts the follower back on its usual election timeout, so it must get the usual heartbeats.
      this.#isPausing = false
      this.#hasReplicated = true
      const previousIndex = peer.next - 1
      const previousTerm = log.termAt(previousIndex)
      if (previousTerm === undefined) {
        this.#sendSnapshot(peer)
        return
      }
      const entries = hasEntries ? log.entriesFrom(peer.next, this.#settings.appendBytesMax) : noEntries
      const commit = log.committed
      this.#outbox.sendNow.push({
        type: 'append-entries',
        from: this.#id,
        to: peer.member,
        term: this.#term,
        previousIndex,
        previousTerm,
        entries,
        commit,
      })
      peer.noteSent(entries, commit)
    }
  }

  #sendSnapshot(peer: Progress): void {
    // Snapshots are expensive, so send one only to a recently active follower.
    if (!peer.isActive) return
    const { snapshot } = this.#log
    peer.awaitSnapshot(snapshot.index)
    this.#outbox.sendNow.push({
      type: 'install-snapshot',
      from: this.#id,
      to: peer.member,
      term: this.#term,
      snapshot,
    })
  }

  #hear(member: MemberId): Progress | undefined {
    const peer = this.#members.get(member)
    if (peer !== undefined) peer.isActive = true
    return peer
  }

  noteAccepted({ from, index }: AppendAccepted): void {
    const peer = this.#hear(from)
    if (peer === undefined) return
    if (peer.acceptedTo(index, this.#log.firstIndex)) this.#commit()
    this.#orderTransfer(peer)
  }

  noteRejected({ from, previousIndex, hintIndex, hintTerm }: AppendRejected): void {
    // Skip our entries with a term above the follower's hint, which cannot match (docs/rules/raft.md §3.6).
    const hint = hintTerm > 0 ? this.#log.lastOfTerm(hintIndex, hintTerm) : hintIndex
    this.#hear(from)?.rejectedAt(previousIndex, hint)
  }

  unreachable(member: MemberId): void {
    const peer = this.#members.get(member)
    if (peer?.state === 'replicate') peer.probeFrom(peer.match + 1)
  }

  snapshotEnded(member: MemberId): void {
    const peer = this.#members.get(member)
    if (peer?.state !== 'snapshot') return
    peer.probeFrom(peer.snapshotIndex + 1)
    peer.isPaused = true
  }

  /** The leader counts toward the quorum only for entries that are durable on its own disk. */
  noteDurable(): void {
    const self = this.#members.get(this.#id)
    if (self !== undefined) self.match = this.#log.durable
    this.#commit()
  }

  /** Advances the commit index to the majority's match index, if that entry is from the current term. */
  #commit(): void {
    const log = this.#log
    const index = this.#members.majorityMatch
    if (index <= log.committed || log.termAt(index) !== this.#term) return
    const isFirst = log.committed < this.#termStart
    log.commitTo(index)
    if (isFirst) this.#reads.restart(this.#termStart, this.#round + 1)
  }

  // Appending proposals to the leader's log

  offer(kind: Entry['kind'], data: Uint8Array): ProposalResult {
    if (this.#members.get(this.#id) === undefined) return refusedProposal('not-a-member')
    if (this.#transferee !== undefined) return refusedProposal('leadership-transfer')
    const bytes = this.#uncommittedBytes
    if (bytes > 0 && data.length > 0 && bytes + data.length > this.#settings.uncommittedBytesMax) {
      return refusedProposal('too-much-uncommitted')
    }
    const reason = kind === 'configuration' ? this.#refusalOf(data) : undefined
    if (reason !== undefined) {
      this.#append('empty', emptyEntryData)
      return refusedProposal(reason)
    }
    this.#append(kind, data)
    const { lastIndex } = this.#log
    if (kind === 'configuration') this.#pendingChangeIndex = lastIndex
    return { kind: 'appended', index: lastIndex, term: this.#term }
  }

  #refusalOf(change: Uint8Array): ProposalRefusalReason | undefined {
    if (this.#pendingChangeIndex > this.#log.applied) return 'change-pending'
    const after = changeConfiguration(this.#members.configuration, decodeChange(change))
    return after.ok ? undefined : after.error
  }

  #append(kind: Entry['kind'], data: Uint8Array): void {
    this.#uncommittedBytes += data.length
    this.#log.append({ index: this.#log.lastIndex + 1, term: this.#term, kind, data })
  }

  /** Subtracts committed entries from the uncommitted size. Stops at 0: earlier leaders' entries were never added. */
  reduceUncommittedSize(committed: readonly Entry[]): void {
    let bytes = this.#uncommittedBytes
    for (const { data } of committed) bytes -= data.length
    this.#uncommittedBytes = Math.max(0, bytes)
  }

  /** Proposes leaving an `autoLeave` joint configuration once it is applied and no transfer is in progress. */
  autoLeaveJoint(): void {
    const { configuration } = this.#members
    if (!isJoint(configuration) || !configuration.autoLeave) return
    if (this.#pendingChangeIndex > this.#log.applied || this.#transferee !== undefined) return
    this.#append('configuration', encodeChange({ changes: [] }))
    this.#pendingChangeIndex = this.#log.lastIndex
  }

  // Leadership transfer (docs/rules/raft.md §2.11)

  transferTo(target: MemberId): void {
    const peer = this.#members.get(target)
    if (peer === undefined || !this.#members.isVoter(target) || this.#transferee === target) return
    this.#transferee = target === this.#id ? undefined : target
    this.#ticksSinceCheck = 0
    this.#orderTransfer(peer)
  }

  /** After a membership change: aborts a transfer to a removed member, and checks if the new quorum commits more. */
  noteChange(): void {
    if (this.#transferee !== undefined && !this.#members.isVoter(this.#transferee)) this.#transferee = undefined
    this.#commit()
  }

  #orderTransfer({ member, match }: Progress): void {
    if (this.#transferee !== member || match !== this.#log.lastIndex) return
    this.#outbox.sendNow.push({ type: 'timeout-now', from: this.#id, to: member, term: this.#term })
  }

  // Heartbeats and ReadIndex (docs/rules/raft.md §4)

  #beginTimedRound(): void {
    this.#isPausing = this.#isIdle
    this.#hasReplicated = false
    this.#timedRound = this.#round + 1
    this.#ticksSinceRound = 0
    if (this.#isPausing) {
      // All followers have answered. CheckQuorum starts again, so that they have a whole election timeout for this round.
      this.#ticksSinceCheck = 0
      this.#members.takeQuorumActive()
    }
    this.#beginRound()
  }

  /** Whether nothing was replicated since the last timed round, nothing is pending, and every follower has answered it. */
  get #isIdle(): boolean {
    const { heartbeatTicks, idleHeartbeatTicks } = this.#settings
    const { configuration, peers } = this.#members
    if (idleHeartbeatTicks === heartbeatTicks || this.#hasReplicated) return false
    if (this.#transferee !== undefined || isJoint(configuration)) return false
    const { lastIndex } = this.#log
    return peers.every(
      ({ allowsPause, round, match }) => allowsPause && round >= this.#timedRound && match === lastIndex,
    )
  }

  #beginRound(): void {
    this.#replicate()
    // An early read does not prolong a pause. The followers would otherwise notice a failure later under a stream of reads.
    if (!this.#isPausing) this.#ticksSinceRound = 0
    const pauseTicks = Math.max(0, this.#ticksUntilRound - this.#settings.heartbeatTicks)
    this.#round += 1
    const self = this.#members.get(this.#id)
    if (self !== undefined) self.round = this.#round
    for (const { member, match } of this.#members.peers) {
      const heartbeat: Heartbeat = {
        type: 'heartbeat',
        from: this.#id,
        to: member,
        term: this.#term,
        // Capped at the follower's match index, because it may not have the later entries (docs/rules/raft.md §3.8).
        commit: Math.min(match, this.#log.committed),
        round: this.#round,
      }
      this.#outbox.sendNow.push(this.#isPausing ? { ...heartbeat, pauseTicks } : heartbeat)
    }
    this.#answerReads()
  }

  noteHeartbeatReply({ from, round, allowsPause }: HeartbeatReply): void {
    const peer = this.#hear(from)
    if (peer === undefined) return
    peer.round = Math.max(peer.round, round)
    peer.allowsPause = allowsPause === true
    if (peer.state !== 'snapshot') {
      peer.isPaused = false
      // An earlier append may have been lost, so send another even if there are no new entries.
      if (peer.match < this.#log.lastIndex || peer.state === 'probe') peer.isDue = true
    }
    this.#answerReads()
  }

  /**
   * Queues a ReadIndex request. Only a heartbeat round that starts later proves that we were still leader when it
   * arrived. The commit index is reliable only once an entry of this term is committed (docs/rules/raft.md §4.3).
   */
  queueRead(read: number, from: MemberId, tick: number): void {
    const index = this.#log.committed
    const round = index < this.#termStart ? Number.POSITIVE_INFINITY : this.#round + 1
    this.#reads.add({ read, from, tick, index, round })
  }

  #answerReads(): void {
    if (this.#reads.isEmpty) return
    for (const { read, from, index } of this.#reads.takeConfirmed(this.#members.majorityRound)) {
      if (from === this.#id) this.#outbox.reads.push({ kind: 'confirmed', read, index })
      else this.#outbox.sendNow.push({ type: 'read-answer', from: this.#id, to: from, term: this.#term, read, index })
    }
  }

  /** Fails the local reads when the leader steps down. Reads forwarded by followers fail on those followers. */
  failReads(): void {
    for (const { read, from } of this.#reads.takeAll()) {
      if (from === this.#id) this.#outbox.reads.push({ kind: 'failed', read })
    }
  }
}
