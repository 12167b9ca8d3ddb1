/** Drives a started `Raft`: routes ticks and messages to it and to the components around it, and carries out each `Ready`. */
import { assert } from '@cluster/prelude'
import type { MemberId, Message, Raft, Ready, Role } from '@cluster/raft'
import { decodeChange } from '@cluster/raft/internal'
import type { ApplyToConsensusMessage, ConsensusToApplyMessage, LogPosition } from '../threads/messages.ts'
import type { RingOutbox } from '../threads/outbox.ts'
import { type MessageReceiver, ringRecordKind } from '../threads/records.ts'
import type { MemberRejectionReason, MembershipView, PeerMessage, PeerTransport } from '../transport/peers.ts'
import { CommitIndexBatcher } from './commit-batching.ts'
import { CommittedEntryFeed } from './commit-feed.ts'
import type { ConsensusThreadDeps } from './context.ts'
import { forkWarning, PeerRejectionTracker, unconfirmedRemovalWarning } from './exclusion-claims.ts'
import { ProposalForwarder, type ProposalForwarderOptions } from './forwarding.ts'
import { ConsensusHealth } from './health.ts'
import { Lessor } from './lessor.ts'
import type { LogWriter, PendingWrite } from './log-writer.ts'
import { ConsensusMembership } from './membership.ts'
import { PeerReportExchange } from './peer-reports.ts'
import { ElectionRetryTicker, pickTransferee } from './quick-elections.ts'
import { ReadBarrier } from './read-barrier.ts'
import { RenewalForwarder } from './renewal-forwarder.ts'
import { CatchUpLogRetention } from './retained-entries.ts'
import { SnapshotReceiver, SnapshotSender } from './snapshot-transfer.ts'
import type { ElectionTiming } from './timing.ts'

export type RaftDriverOptions = Pick<ProposalForwarderOptions, 'origin' | 'failedBefore' | 'withdrawn'> & {
  readonly raft: Raft
  /** The last entry that was delivered during recovery, and the members as of that entry. */
  readonly applied: LogPosition
  readonly view: MembershipView
  readonly fromApply: MessageReceiver<ApplyToConsensusMessage>
  readonly toApply: RingOutbox<ConsensusToApplyMessage>
  readonly log: LogWriter
  readonly peers: PeerTransport
  readonly timing: ElectionTiming
  readonly recentMax: number
  readonly monotonicMs: () => number
  /** Tells the apply thread at which index it may read without a ReadIndex round, if at any. */
  readonly shareReadIndex: (index: number | undefined) => void
}

const recordsPerStep = 1024
/** While more than this waits for the apply thread, entries from other members are dropped; their senders retry. */
const applyBacklogBytesMax = 64 * 1024 * 1024
/** How long a leader that shuts down waits for its successor. */
const leadershipTransferMs = 1000

export class RaftDriver {
  readonly #options: RaftDriverOptions
  readonly #raft: Raft
  readonly #membership: ConsensusMembership
  readonly #forwarding: ProposalForwarder
  readonly #commits: CommittedEntryFeed
  readonly #commitBatching: CommitIndexBatcher
  readonly #snapshotReceiver: SnapshotReceiver
  readonly #snapshotSender: SnapshotSender
  readonly #health: ConsensusHealth
  readonly #reports: PeerReportExchange
  /** Holds back clients until this member has everything that was committed before it started. */
  readonly #startup: ReadBarrier
  readonly #reads: ReadBarrier
  readonly #lessor: Lessor
  readonly #renewals: RenewalForwarder
  readonly #retained = new CatchUpLogRetention()
  readonly #claims = { removed: new PeerRejectionTracker(), 'lost-log': new PeerRejectionTracker() }
  readonly #elections = new ElectionRetryTicker()
  /** The Raft role that was last reported to the apply thread. */
  #role: Role | undefined
  #ticks = 0
  #nextTickMs: number
  #shutdown: { readonly closeLogAtMs: number } | 'closed' | undefined

  constructor(options: RaftDriverOptions) {
    const { raft, applied, toApply, log, peers, timing, monotonicMs } = options
    const context: ConsensusThreadDeps = {
      raft,
      send: (message) => peers.send(message),
      notify: (message) => toApply.send(message),
      notifyQuietly: (message) => toApply.sendQuietly(message),
      ticks: () => this.#ticks,
      monotonicMs,
    }
    const retained = this.#retained
    const membership = new ConsensusMembership(raft, applied.index, (timeMs) => this.#forwarding.hasExpired(timeMs))
    const isAlone = (): boolean => membership.isAlone
    const forwarding = new ProposalForwarder(context, { ...options, appliedTerm: applied.term, isAlone })
    this.#options = options
    this.#raft = raft
    this.#membership = membership
    this.#forwarding = forwarding
    this.#commits = new CommittedEntryFeed(context, { ...options, forwarding, retained, appliedIndex: applied.index })
    this.#commitBatching = new CommitIndexBatcher(context.send, monotonicMs)
    this.#snapshotReceiver = new SnapshotReceiver(context)
    this.#snapshotSender = new SnapshotSender(context, retained)
    this.#health = new ConsensusHealth(context, timing, () => ({
      findPeerProblems: () => peers.problems?.() ?? {},
      readTraffic: () => peers.traffic?.() ?? {},
      isLeaderUnreachable: peers.isUnreachable?.(context.raft.role.leader ?? '') === true,
      oldestWriteTick: log.oldestPending?.tick,
      fetchingIndex: this.#snapshotReceiver.fetchingIndex,
      snapshotRecipients: this.#snapshotSender.recipients,
    }))
    this.#reports = new PeerReportExchange(context)
    this.#startup = new ReadBarrier(context)
    this.#startup.request()
    this.#reads = new ReadBarrier(context)
    const from = raft.id
    this.#lessor = new Lessor(context, (to, response) =>
      to === from ? this.#renewals.onResponse(response) : peers.send({ type: 'leases-renewed', from, to, ...response }),
    )
    this.#renewals = new RenewalForwarder(context, {
      origin: options.origin,
      retryMs: timing.electionMs / 2,
      request: (to, request) => {
        if (to === from) return this.#lessor.renew(from, request)
        this.#lessor.noteRequest(request)
        peers.send({ type: 'renew-leases', from, to, ...request })
      },
    })
    this.#nextTickMs = monotonicMs() + timing.heartbeatMs
    this.#setView(options.view)
    this.#onConfigurationChange()
    if (membership.isAlone) raft.campaign()
  }

  /**
   * Whether Raft reads input from the apply thread. It does so even with many proposals pending, because snapshot
   * chunks arrive through the same queue.
   */
  get isAccepting(): boolean {
    return this.#shutdown === undefined && !this.#options.log.isBackedUp
  }

  /** The time until `step` has work even without input. */
  get sleepMs(): number {
    const { timing, monotonicMs } = this.#options
    const dueMs = this.#tickMs + (this.#ticksUntilDue - 1) * timing.heartbeatMs
    const leasesMs = Math.min(this.#lessor.msUntilDue, this.#renewals.msUntilDue)
    return Math.min(Math.max(0, dueMs - monotonicMs()), this.#commitBatching.msUntilDue, leasesMs)
  }

  /** The time of the next tick. Infinite for the leader of a one-member cluster, which has no timeouts. */
  get #tickMs(): number {
    return this.isSoleLeader ? Number.POSITIVE_INFINITY : this.#nextTickMs
  }

  get isSoleLeader(): boolean {
    return this.#membership.isAlone && this.#raft.role.kind === 'leader'
  }

  /** The thread sleeps through the ticks before this one, and makes up for them when it wakes. */
  get #ticksUntilDue(): number {
    return this.#isIdle ? this.#raft.ticksUntilDue : 1
  }

  /** Whether no component waits for a timeout that is counted in ticks. */
  get #isIdle(): boolean {
    return (
      !this.#forwarding.hasPending &&
      this.#options.log.oldestPending === undefined &&
      this.#snapshotReceiver.fetchingIndex === undefined &&
      this.#shutdown === undefined
    )
  }

  /** Runs one iteration of the Raft loop: tick, input, then `Ready` batches. Returns false if there was no work. */
  step(): boolean {
    const { toApply, timing } = this.#options
    let worked = this.#tick()
    worked = this.#readPeers() || worked
    worked = this.#readDurable() || worked
    worked = this.#readApply() || worked
    this.#forwarding.flush()
    if (this.#startup.poll(this.#commits.appliedIndex))
      toApply.send({ type: 'caught-up', electionMs: timing.electionMs })
    if (this.#reads.poll(this.#commits.appliedIndex)) toApply.send({ type: 'read-ready' })
    this.#renewals.flush()
    worked = this.#handleReadys() || worked
    this.#renewals.settle(this.#commits.appliedIndex)
    this.#lessor.reportDue()
    this.#commitBatching.sendDue()
    return this.#closeLogIfDue() || worked
  }

  #tick(): boolean {
    const { timing, monotonicMs } = this.#options
    const nowMs = monotonicMs()
    if (nowMs < this.#tickMs) return false
    for (let left = this.#ticksUntilDue; left > 0 && this.#nextTickMs <= nowMs; left -= 1) {
      this.#nextTickMs += timing.heartbeatMs
      this.#tickOnce()
    }
    // Skip the ticks that a process stall has missed: replaying them would trigger the election timeout at once.
    this.#nextTickMs = Math.max(this.#nextTickMs, nowMs)
    return true
  }

  #tickOnce(): void {
    const timeoutNow = this.#elections.tick(this.#raft)
    if (timeoutNow !== undefined) this.#options.peers.send(timeoutNow)
    this.#ticks += 1
    this.#forwarding.tick()
    this.#snapshotReceiver.tick()
    this.#snapshotSender.tick()
    this.#membership.promoteLearner(this.#commits.appliedIndex)
    this.#health.tick()
  }

  #readPeers(): boolean {
    const { peers } = this.#options
    let message = peers.take()
    if (message === undefined) return false
    for (; message !== undefined; message = peers.take()) this.#onPeerMessage(message)
    return true
  }

  #onPeerMessage(message: PeerMessage): void {
    const raft = this.#raft
    const { toApply, monotonicMs } = this.#options
    const { from } = message
    if (this.#isFromForeignLeader(message)) return
    this.#health.noteHeard(from)
    if (message.type === 'proposals' || message.type === 'forward-read' || message.type === 'renew-leases')
      this.#commitBatching.noteClient(from)
    switch (message.type) {
      case 'proposals':
        if (toApply.waitingBytes <= applyBacklogBytesMax) this.#forwarding.accept(message)
        return
      case 'append-entries':
        if (message.entries.length === 0 || toApply.waitingBytes <= applyBacklogBytesMax) raft.step(message)
        return
      case 'forward-proposal':
        if (message.kind !== 'configuration' || this.#membership.admits(decodeChange(message.data))) raft.step(message)
        return
      case 'install-snapshot':
        if (this.#snapshotReceiver.onOffer(message)) this.#health.report()
        return
      case 'snapshot-request':
        if (this.#membership.others.includes(from)) this.#snapshotSender.onRequest(from, message.number)
        return
      case 'snapshot-part':
        this.#snapshotReceiver.onPart(message)
        return
      case 'alive':
        if (this.#membership.others.includes(from)) this.#reports.hear(message)
        return
      case 'excluded':
        this.#onExclusion(from, message.why)
        return
      case 'clock-request':
        toApply.send({ type: 'clock-request', from, request: message })
        return
      case 'clock':
        if (this.#timeSources().includes(from)) toApply.send({ type: 'clock-response', from, response: message })
        return
      case 'request-vote':
        this.#elections.noteRival(raft, message)
        raft.step(message)
        return
      case 'vote':
        if (message.isGranted) this.#lessor.noteVote(message)
        raft.step(message)
        return
      case 'renew-leases':
        this.#lessor.renew(from, message)
        return
      case 'leases-renewed':
        this.#renewals.onResponse(message)
        return
      case 'heartbeat':
        this.#lessor.noteHeartbeat(message)
        this.#onHeartbeat(message)
        return
      case 'heartbeat-reply':
        this.#retained.noteHeard(from, this.#ticks)
        if (message.term === this.#role?.term) this.#health.heartbeats.noteAnswer(from, message.round, monotonicMs())
        raft.step(message)
        return
      default:
        raft.step(message)
    }
  }

  /**
   * A member that has lost its disk and bootstrapped again leads alone, perhaps in the term of its old cluster. The transport
   * tells the two clusters apart only once this one has applied a command.
   */
  #isFromForeignLeader(message: PeerMessage): boolean {
    const { type, from } = message
    if (type !== 'heartbeat' && type !== 'append-entries' && type !== 'install-snapshot') return false
    const { kind, term } = this.#raft.role
    return kind === 'leader' && message.term === term && !this.#membership.others.includes(from)
  }

  /** A heartbeat's commit index never exceeds what this member has acknowledged, unless it has lost entries. */
  #onHeartbeat(message: Extract<PeerMessage, { type: 'heartbeat' }>): void {
    const { role, lastIndex, configuration } = this.#raft.status
    const isFromVoter = configuration.voters.length === 0 || configuration.voters.includes(message.from)
    if (message.commit <= lastIndex || message.term < role.term) this.#raft.step(message)
    else if (isFromVoter && role.kind !== 'leader') this.#options.toApply.send({ type: 'excluded', why: 'lost-log' })
  }

  #onExclusion(from: MemberId, why: MemberRejectionReason): void {
    const { toApply } = this.#options
    const { configuration, lastIndex } = this.#raft.status
    const { isInWorkingCluster } = this.#health
    // The transport has checked a claim of data loss against this member's own log, so one voter is enough for it.
    const isLogLost = lastIndex <= 1 || (!isInWorkingCluster && configuration.voters.includes(from))
    if (why === 'refounded' || (why === 'lost-log' && isLogLost) || this.#claims[why].add(from, configuration.voters))
      toApply.send({ type: 'excluded', why })
    else if (why === 'removed' && !isInWorkingCluster)
      toApply.send({ type: 'findings', findings: unconfirmedRemovalWarning(from) })
    else if (why === 'removed' && configuration.voters.includes(from))
      toApply.send({ type: 'findings', findings: forkWarning(from) })
  }

  #readApply(): boolean {
    const { fromApply } = this.#options
    let count = 0
    for (; count < recordsPerStep && this.isAccepting && fromApply.next(); count += 1) {
      if (fromApply.kind === ringRecordKind.proposal) this.#forwarding.add(fromApply.content())
      else this.#onApplyMessage(fromApply.message())
    }
    fromApply.reader.release(fromApply.reader.position)
    return count > 0
  }

  #onApplyMessage(message: ApplyToConsensusMessage): void {
    const { peers, log } = this.#options
    const from = this.#raft.id
    switch (message.type) {
      case 'membership':
        this.#setView(message.view)
        // Store the commit index, so that the next start knows these members before it hears from a leader.
        log.writeHardState()
        return
      case 'read-index':
        this.#reads.request()
        return
      case 'renew-leases':
        this.#renewals.add(message.renewals)
        return
      case 'track-leases':
        this.#lessor.track(message.leases, message.ended)
        return
      case 'expire-lease':
        this.#lessor.expire(message.lease, message.data)
        return
      case 'propose-change':
        if (this.#membership.admits(message.change)) this.#raft.proposeChange(message.change)
        return
      case 'transfer-leadership':
        this.#raft.transferLeadership(message.target)
        return
      case 'health':
        this.#health.problems = message.problems
        this.#health.peerProblems = message.peerProblems
        this.#reports.publish({ applied: this.#commits.appliedIndex, ...message.report }, this.#membership.others)
        // A single member does not tick, so its health report is triggered here.
        if (this.#membership.isAlone) this.#health.report()
        return
      case 'cluster-time':
        this.#forwarding.setClusterTime(message.nowMs, message.proposalTimeoutMs)
        this.#reports.setClusterTime(message.nowMs)
        return
      case 'clock-request':
        if (this.#reports.isClockConfirmed) return
        for (const to of this.#timeSources()) peers.send({ type: 'clock-request', from, to, ...message.request })
        return
      case 'clock-response':
        peers.send({ type: 'clock', from, to: message.to, ...message.response })
        return
      case 'snapshot-request':
        this.#snapshotReceiver.request(message.number)
        return
      case 'snapshot-part':
        this.#snapshotSender.sendPart(message)
        return
      case 'snapshot-stored':
        this.#snapshotReceiver.onStored(message.snapshot)
        return
      case 'release':
        this.#drainProposals()
        if (message.snapshot.index >= this.#commits.installedIndex) log.send(message)
        return
      case 'commit-tail':
      case 'append-forced':
        assert(false, 'a new cluster is forced before Raft starts')
        return
      case 'close':
        this.#drainProposals()
        this.#beginShutdown()
        return
      default:
        message satisfies never
    }
  }

  /** Queues the entries of earlier proposals for the log, so that a control message does not overtake them. */
  #drainProposals(): void {
    this.#forwarding.flush()
    this.#handleReadys()
  }

  #readDurable(): boolean {
    const { log } = this.#options
    let last: PendingWrite | undefined
    for (let write = log.takeDurable(); write !== undefined; write = log.takeDurable()) {
      last = write
      for (const message of write.sendAfterSync) this.#send(message)
    }
    if (last === undefined) return false
    this.#forwarding.noteFlushed(last.appendedBytes)
    this.#raft.persisted(last.number)
    return true
  }

  #handleReadys(): boolean {
    let ready = this.#raft.ready()
    if (ready === undefined) return false
    for (; ready !== undefined; ready = this.#raft.ready()) this.#handleReady(ready)
    this.#options.shareReadIndex(this.#soleReadIndex)
    return true
  }

  /**
   * The only member's commit index is its read index, once it has committed an entry of its term (docs/rules/raft.md
   * §4.5). It is withdrawn before any message from a new member is handled, and so before that can acknowledge a write.
   */
  get #soleReadIndex(): number | undefined {
    const { kind, term } = this.#raft.role
    if (!this.#membership.isAlone || kind !== 'leader' || this.#commits.appliedTerm !== term) return undefined
    return this.#raft.status.commit
  }

  #handleReady({ role, number, sendNow, sendAfterSync, persist, committed, reads }: Ready): void {
    const { toApply, log, monotonicMs } = this.#options
    if (role !== this.#role) {
      this.#role = role
      this.#health.noteRoleChange()
      toApply.send({ type: 'role', role })
    }
    for (const message of sendNow) {
      if (message.type === 'heartbeat') this.#health.heartbeats.noteSent(message.to, message.round, monotonicMs())
      if (message.type === 'install-snapshot') this.#snapshotSender.noteOffered(message.to)
      if (message.type === 'append-entries') this.#commitBatching.sendAppend(message)
      else this.#send(message)
      if (message.type === 'heartbeat' || message.type === 'heartbeat-reply') this.#reports.noteHeartbeatTo(message.to)
    }
    if (persist.snapshot !== undefined) {
      this.#commits.install(persist.snapshot)
      this.#membership.noteChange(persist.snapshot.index)
      this.#onConfigurationChange()
    }
    const { appendedBytes } = this.#forwarding
    if (!log.persist(persist, { number, tick: this.#ticks, appendedBytes, sendAfterSync })) {
      for (const message of sendAfterSync) this.#send(message)
      this.#raft.persisted(number)
    }
    if (committed.length > 0) this.#commits.deliver(committed)
    const lastChange = committed.findLast(({ kind }) => kind === 'configuration')
    if (lastChange !== undefined) {
      this.#membership.noteChange(lastChange.index)
      this.#onConfigurationChange()
      // Persist the commit index, so that a restart replays this change and holds its election among the new voters.
      log.writeHardState()
    }
    this.#startup.onReads(reads)
    this.#reads.onReads(reads)
    this.#lessor.onReads(reads)
  }

  #send(message: Message): void {
    this.#options.peers.send(this.#lessor.withRenewals(message))
  }

  #setView(view: MembershipView): void {
    this.#membership.noteView(view)
    this.#options.peers.know(view, () => this.#health.status)
  }

  #onConfigurationChange(): void {
    this.#membership.refresh()
    this.#lessor.noteConfigurationChange()
    const { others } = this.#membership
    this.#commits.noteMemberCount(others.length + 1)
    this.#snapshotSender.retainOnly(others)
    // Announce this member to its peers now, or after a start or join it could count as down for another second.
    for (const to of others) this.#options.peers.send({ type: 'alive', from: this.#raft.id, to })
  }

  /** A follower takes the cluster time from its leader. A leader that has just started asks all other members. */
  #timeSources(): readonly MemberId[] {
    const { kind, leader } = this.#raft.role
    if (kind === 'leader') return this.#membership.others
    return leader === undefined ? [] : [leader]
  }

  /** A leader transfers its leadership first, which spares the cluster an election timeout. */
  #beginShutdown(): void {
    // Store the commit index, so that the next start has all applied entries before it hears from a leader.
    this.#options.log.writeHardState()
    const transferee = pickTransferee(this.#raft)
    this.#shutdown = { closeLogAtMs: transferee === undefined ? 0 : this.#options.monotonicMs() + leadershipTransferMs }
    if (transferee !== undefined) this.#raft.transferLeadership(transferee)
  }

  #closeLogIfDue(): boolean {
    const shutdown = this.#shutdown
    if (shutdown === undefined || shutdown === 'closed') return false
    if (this.#raft.role.kind === 'leader' && this.#options.monotonicMs() < shutdown.closeLogAtMs) return false
    this.#shutdown = 'closed'
    this.#options.log.send({ type: 'close' })
    return true
  }
}
