/**
 * The event loop and the lifecycle of the apply thread, which is the application's own thread. It submits proposals to the
 * pipeline, and dispatches what the consensus thread sends, in slices of a few milliseconds.
 */
import { assert, describeError, msUntilWholeSecond } from '@cluster/prelude'
import type { MemberId, Role } from '@cluster/raft'
import type { Renewal } from '../consensus/lease-messages.ts'
import { NotCommitted, rejectedByPeersError } from '../errors.ts'
import type { ForceNewClusterMarker } from '../force-marker.ts'
import type { LeaseCallback, LeaseTerms } from '../lease.ts'
import type { MembershipChange } from '../member-changes.ts'
import { findClockSkewProblems } from '../problems.ts'
import type {
  MembershipChangeOptions,
  ProposalCancellation,
  ReadIndexCallback,
  ReplicaStatus,
  SettledProposal,
} from '../replica.ts'
import type {
  ConsensusToApplyMessage,
  ForceNewClusterRequest,
  LogPosition,
  OpenedLogState,
} from '../threads/messages.ts'
import { ringRecordKind } from '../threads/records.ts'
import { type ApplyThreadComponents, createApplyThreadComponents } from './components.ts'
import { createExpiryScheduler, type ExpiryScheduler } from './expiry.ts'
import { forceNewCluster, shouldForceNewCluster } from './force-new-cluster.ts'
import { checkLogBelongsToMember, checkRecoveredMembership } from './identity.ts'
import type { ReplicaOptions, RunningReplica } from './replica-options.ts'

/** After this long the loop yields to the application's other work. */
const sliceMs = 4
/** A turn with more proposals publishes them in batches, so that the log is flushed while further requests are read. */
const proposalsPerPublish = 64
/** A clock sync at start is accepted if its round trip is within this or half an election timeout, if longer. */
const clockRoundTripMsMax = 500

/**
 * Recovers the state from the log. Resolves when there is a leader and everything committed before the start is applied.
 *
 * @throws errors from opening the log; ReplicaError `replica/unknown-snapshot`, `replica/unknown-entry`
 */
export function startReplica<Command, Outcome>(
  options: ReplicaOptions<Command, Outcome>,
): Promise<RunningReplica<Command, Outcome>> {
  return new Promise((resolve, reject) => new ReplicaLoop(options, { resolve, reject }).start())
}

type Startup<Replica> = { readonly resolve: (replica: Replica) => void; readonly reject: (error: Error) => void }

/** This member's Raft role, the wall time at which it took that role, and on a leader the followers' metrics. */
type Leadership = { readonly role?: Role; readonly sinceMs: number; readonly followers: ReplicaStatus['followers'] }

class ReplicaLoop<Command, Outcome> implements RunningReplica<Command, Outcome> {
  readonly #options: ReplicaOptions<Command, Outcome>
  readonly #parts: ApplyThreadComponents<Command, Outcome>
  readonly #expiry: ExpiryScheduler | undefined
  readonly #startup: Startup<RunningReplica<Command, Outcome>>
  readonly #startedMs: number
  #state: 'starting' | 'serving' | 'closing' | 'closed' | 'failed' = 'starting'
  #opened: OpenedLogState | undefined
  #leadership: Leadership = { sinceMs: 0, followers: {} }
  #network: ReplicaStatus['network'] = { commitIndex: 0, peers: {} }
  /** The index that `onApplied` was last called with. */
  #announcedIndex = 0
  #isTurnScheduled = false
  #turnProposals = 0
  #isWaitingForWork = false
  /** While a snapshot is restored, no record is read from the consensus thread. */
  #isRestoring = false
  /** Set while `--force-new-cluster` waits for the consensus thread to finish one of its recovery steps. */
  #onRecoveredAgain: (() => void) | undefined
  #cancelHousekeeping: (() => void) | undefined
  /** Lets `close` continue when what it waits for has happened: no pending proposals, or a closed log. */
  #closeWait: { readonly until: 'idle' | 'log-closed'; readonly resolve: () => void } | undefined

  constructor(options: ReplicaOptions<Command, Outcome>, startup: Startup<RunningReplica<Command, Outcome>>) {
    this.#options = options
    this.#startup = startup
    this.#startedMs = options.clock.nowMs()
    this.#parts = createApplyThreadComponents(options, {
      identity: () => this.opened.identity,
      isLeader: () => this.#isLeader,
      isServing: () => this.#state === 'serving',
      hasEnded: () => this.#hasEnded,
      fail: (error) => this.#fail(error),
    })
    const { deadlines } = options.machine
    this.#expiry =
      deadlines &&
      createExpiryScheduler({
        // Only the leader decides what has expired, once it has applied all entries of earlier terms.
        nextDeadlineMs: () =>
          this.#isLeader && this.#leadership.role?.term === this.appliedTerm ? deadlines.nextMs() : undefined,
        nowMs: () => this.nowMs(),
        propose: (timeMs, settled) => this.#submit(deadlines.commandAt(timeMs), settled),
        timers: options.timers,
      })
  }

  start(): void {
    const { pipeline, signal } = this.#options
    pipeline.onFatal((error) => this.#fail(error))
    const abort = (): void => {
      if (this.#state === 'starting') this.#fail(signal?.reason)
    }
    if (signal?.aborted === true) abort()
    else signal?.addEventListener('abort', abort, { once: true })
    this.#waitForWork()
    if (!this.#hasEnded) this.#scheduleHousekeeping()
  }

  get appliedIndex(): number {
    return this.#parts.applier.index
  }

  get appliedTerm(): number {
    return this.#parts.applier.term
  }

  get opened(): OpenedLogState {
    assert(this.#opened !== undefined, 'a replica is handed out after its log was opened')
    return this.#opened
  }

  get members(): readonly MemberId[] {
    return this.#parts.membership.members
  }

  get status(): ReplicaStatus {
    const { health, membership } = this.#parts
    const { memberId, clusterId } = this.opened.identity
    const { role, sinceMs, followers } = this.#leadership
    return {
      memberId,
      clusterId,
      isForked: health.problems.has('forked') || health.problems.has('refounded'),
      forkId: membership.snapshotFields.incarnation?.split('+')[1],
      leaderId: role?.leader,
      leaderSinceMs: sinceMs,
      startedMs: this.#startedMs,
      isLeader: this.#isLeader,
      hasRoom: health.hasRoom(),
      problems: health.problemTexts,
      peerProblems: health.problems.aboutPeers,
      stall: health.stall,
      voters: membership.configuration.voters,
      comparedIndex: health.hashes.comparedIndex,
      followers,
      network: this.#network,
    }
  }

  get #isLeader(): boolean {
    return this.#leadership.role?.kind === 'leader'
  }

  get #isIdle(): boolean {
    const { proposals, reads, renewals } = this.#parts
    return proposals.count + reads.count + renewals.count === 0
  }

  get #hasEnded(): boolean {
    return this.#state === 'failed' || this.#state === 'closed'
  }

  nowMs(): number {
    return this.#parts.time.nowMs()
  }

  clockOffsetMs(): number {
    return this.#parts.clockOffsetMs()
  }

  majorityClockOffsetMs(): number | undefined {
    return this.#parts.skews.majorityMs
  }

  propose(command: Command, settle: (settled: SettledProposal<Outcome>) => void, caller?: ProposalCancellation): void {
    const { proposals, health } = this.#parts
    if (this.#state !== 'serving') proposals.refuse(settle, 'stopped')
    else if (health.problems.has('refounded')) proposals.refuse(settle, 'refounded')
    else if (!health.hasRoom() && this.#options.machine.takesRoom?.(command) !== false)
      proposals.refuse(settle, 'no-space')
    else if (this.#options.fitsQuota?.(command) === false) proposals.refuse(settle, 'no-space')
    else this.#submit(command, settle, caller)
  }

  readIndex(settle: ReadIndexCallback): void {
    if (this.#state !== 'serving') settle('stopped')
    else if (this.#parts.health.problems.has('refounded')) settle('refounded')
    else {
      this.#parts.reads.add(settle)
      this.#scheduleTurn()
    }
  }

  renewLease({ id, ttlMs, graceMs }: LeaseTerms, settle: LeaseCallback): void {
    this.#askLessor([id, ttlMs, graceMs < ttlMs], settle)
  }

  readLease(id: string, settle: LeaseCallback): void {
    this.#askLessor([id, 0, false], settle)
  }

  #askLessor(renewal: Renewal, settle: LeaseCallback): void {
    if (this.#state !== 'serving') settle('stopped', undefined)
    else if (this.#parts.health.problems.has('refounded')) settle('refounded', undefined)
    else {
      this.#parts.renewals.add((failure, leftMs) => settle(failure, leftMs === -1 ? undefined : leftMs), renewal)
      this.#scheduleTurn()
    }
  }

  changeMembers(change: MembershipChange, options?: MembershipChangeOptions): Promise<void> {
    const { health, membership } = this.#parts
    const request = health.problems.has('refounded')
      ? Promise.reject(new NotCommitted('a membership change', 'refounded'))
      : membership.request(change, options)
    return request.catch((error: Error) => Promise.reject(this.#explained(error)))
  }

  transferLeadership(target: MemberId): void {
    if (this.#state === 'serving') this.#parts.link.send({ type: 'transfer-leadership', target })
  }

  snapshot(): Promise<void> {
    return this.#parts.snapshots.take()
  }

  async close(graceMs: number): Promise<void> {
    if (this.#state === 'closing' || this.#state === 'closed') return
    const { snapshots, link } = this.#parts
    const { pipeline } = this.#options
    const wasServing = this.#state === 'serving'
    if (wasServing) this.#state = 'closing'
    this.#expiry?.stop()
    await snapshots.close()
    if (wasServing && !this.#isIdle) await this.#waitUntil('idle', graceMs)
    if (wasServing && !this.#hasEnded) {
      pipeline.expectEnd()
      link.trySend({ type: 'close' })
      await this.#waitUntil('log-closed', graceMs)
    }
    this.#state = 'closed'
    this.#stopComponents()
    await pipeline.end()
  }

  #submit(command: Command, settle: (settled: SettledProposal<Outcome>) => void, caller?: ProposalCancellation): void {
    if (this.#state === 'failed') {
      this.#parts.proposals.refuse(settle, 'stopped')
      return
    }
    this.#parts.proposals.add(command, settle, caller)
    this.#turnProposals += 1
    if (this.#turnProposals % proposalsPerPublish === 0) this.#parts.proposals.publish()
    this.#scheduleTurn()
  }

  /** The proposals and reads of one event loop turn are published together, so that the consensus thread wakes less often. */
  #scheduleTurn(): void {
    if (this.#isTurnScheduled) return
    this.#isTurnScheduled = true
    this.#options.timers.nextTurn(this.#turn)
  }

  readonly #turn = (): void => {
    this.#isTurnScheduled = false
    this.#turnProposals = 0
    if (this.#hasEnded) return
    if (this.#options.pipeline.isSoleReadIndex(this.appliedIndex)) this.#parts.reads.answerQueued()
    else this.#parts.reads.flush()
    this.#parts.renewals.flush()
    this.#parts.proposals.publish()
    if (this.#options.pipeline.committed.reader.hasNext() && !this.#isRestoring) this.#drain()
    this.#waitForWork()
  }

  #waitForWork(): void {
    if (this.#isWaitingForWork || this.#isRestoring || this.#hasEnded) return
    this.#isWaitingForWork = true
    this.#options.pipeline.whenWork(this.#onWork)
  }

  readonly #onWork = (): void => {
    this.#isWaitingForWork = false
    if (this.#hasEnded) return
    this.#drain()
    this.#waitForWork()
  }

  /** Handles committed entries and messages from the consensus thread for up to `sliceMs`. */
  #drain(): void {
    const { pipeline, clock } = this.#options
    const { applier, proposals } = this.#parts
    const { committed } = pipeline
    const untilMs = clock.monotonicMs() + sliceMs
    let isLate = false
    while (!isLate && !this.#isRestoring && committed.next()) {
      try {
        if (committed.kind === ringRecordKind.ownRun) applier.applyOwnRun(committed)
        else if (committed.kind === ringRecordKind.entry) applier.applyEntry(committed)
        else this.#onMessage(committed.message())
      } catch (error) {
        // After an exception the state machine no longer matches the log, so it must not continue.
        this.#fail(toError(error))
        return
      }
      isLate = clock.monotonicMs() > untilMs
    }
    committed.reader.release(committed.reader.position)
    proposals.writeWaiting()
    proposals.publish()
    this.#afterDrain()
    if (isLate) this.#scheduleTurn()
  }

  #afterDrain(): void {
    const { applier, proposals, snapshots, membership, health } = this.#parts
    // Snapshots must work before this member serves: as a leader it may have to send one to reach a quorum.
    if (!membership.isPublished) return
    if (this.#state !== 'starting') this.#expiry?.look()
    this.#parts.leases.update()
    const bytes = applier.takeDecodedBytes() + proposals.takeWrittenBytes()
    snapshots.noteApplied({ index: applier.index, term: applier.term }, bytes)
    this.#options.pipeline.takeFlushes(health.noteFlush)
    if (applier.index !== this.#announcedIndex && !this.#isRestoring) {
      this.#announcedIndex = applier.index
      this.#announce(this.#options.onApplied, applier.index)
    }
    if (this.#isIdle && this.#closeWait?.until === 'idle') this.#closeWait.resolve()
  }

  #onMessage(message: ConsensusToApplyMessage): void {
    const { health, link, membership, proposals, snapshots, timeExchange } = this.#parts
    switch (message.type) {
      case 'opened':
        this.#onOpened(message.opened)
        return
      case 'recovered':
        if (this.#onRecoveredAgain === undefined) this.#onRecovered(message.lastIndex)
        else this.#onRecoveredAgain()
        return
      case 'role':
        this.#onRole(message.role)
        return
      case 'caught-up':
        this.#onCaughtUp(message.electionMs)
        return
      case 'read-ready':
        this.#parts.reads.onReady()
        return
      case 'leases-renewed':
        this.#parts.renewals.onReady(message.remainingMs)
        return
      case 'leases-due':
        if (this.#state === 'serving') this.#parts.leases.expire(message.leases)
        return
      case 'excluded':
        throw rejectedByPeersError(message.why, this.opened.identity.memberId, this.#options.directory)
      case 'stall':
        health.stall = message.stall
        return
      case 'findings':
        health.problems.note(message.findings)
        return
      case 'network':
        this.#network = message.network
        return
      case 'followers':
        this.#leadership = { ...this.#leadership, followers: message.followers }
        return
      case 'silent-members':
        membership.noteSilent(message.members)
        return
      case 'peer-report':
        if (message.hash !== undefined) health.hashes.hear(message.from, message.hash)
        if (message.skewMs !== undefined) this.#parts.skews.noteReport(message.from, message.skewMs)
        return
      case 'clock-request':
        link.trySend({ type: 'clock-response', to: message.from, response: timeExchange.answer(message.request) })
        return
      case 'clock-response':
        timeExchange.hear(message.from, message.response)
        return
      case 'snapshot-request':
        snapshots.exchange.request(message.request)
        return
      case 'snapshot-part':
        snapshots.exchange.receive(message)
        return
      case 'abandoned':
        proposals.giveUp(message.number)
        return
      case 'withdrawn':
        proposals.dropWithdrawn(message.number)
        return
      case 'install':
        this.#restore(message.snapshot)
        return
      case 'close':
        this.#closeWait?.resolve()
        return
      default:
        message satisfies never
    }
  }

  #onOpened(opened: OpenedLogState): void {
    this.#opened = opened
    checkLogBelongsToMember(opened.identity.memberId, this.#options)
    for (const warning of opened.warnings) this.#options.log.warn('log repaired', { repair: warning })
    if (opened.snapshot === undefined) this.#parts.snapshots.resumeAfter({ index: 0, term: 0 })
    else this.#restore(opened.snapshot)
  }

  get #forceMarker(): ForceNewClusterMarker | undefined {
    const { memberId, extra } = this.opened.identity
    return this.#options.forceMarker?.(`${memberId} ${extra}`)
  }

  #onRecovered(lastIndex: number): void {
    const { membership } = this.#parts
    if (shouldForceNewCluster(this.#options, this.#forceMarker, lastIndex)) {
      this.#forceNewCluster(lastIndex).catch((error: unknown) => this.#fail(toError(error)))
      return
    }
    checkRecoveredMembership(membership.view, membership.members, this.#options)
    this.#options.onRecovered?.(this)
    membership.finishRecovery()
  }

  /** Carries out `--force-new-cluster`, then lets Raft start by calling `finishRecovery`. */
  async #forceNewCluster(lastIndex: number): Promise<void> {
    const { link, membership } = this.#parts
    const request = (message: ForceNewClusterRequest): Promise<void> =>
      new Promise((resolve) => {
        this.#onRecoveredAgain = resolve
        link.send(message)
      })
    const { origin } = this.#options.pipeline
    await forceNewCluster(this.#options, { membership, marker: this.#forceMarker, lastIndex, origin, request })
    this.#options.onRecovered?.(this)
    membership.finishRecovery()
  }

  #onRole(role: Role): void {
    const { clock, log } = this.#options
    const isNewLeader = role.leader !== this.#leadership.role?.leader
    this.#leadership = { role, sinceMs: clock.nowMs(), followers: {} }
    if (this.#state === 'serving' && role.leader !== undefined)
      log.info('the cluster has a leader', { member: role.leader, term: role.term })
    this.#parts.timeExchange.noteNewLeader()
    if (isNewLeader) this.#announce(this.#options.onLeaderChange, role.leader)
  }

  /** Calls an application's listener if the member is serving. An exception is logged and does not stop the member. */
  #announce<Value>(listener: ((value: Value) => void) | undefined, value: Value): void {
    try {
      if (this.#state === 'serving') listener?.(value)
    } catch (error) {
      this.#options.log.error('a listener of the replica threw', { reason: describeError(error).join('; ') })
    }
  }

  /** Called when this member has caught up with the log. It serves clients once its clock is synchronized too. */
  #onCaughtUp(electionMs: number): void {
    const { timeExchange } = this.#parts
    // Record that `--force-new-cluster` is done, now that its entry is durable. Repeating it after a crash is harmless.
    if (this.#options.isForcedNewCluster) this.#forceMarker?.set(true)
    timeExchange.learn(Math.max(clockRoundTripMsMax, electionMs / 2), () => {
      this.#state = 'serving'
      this.#shareTime()
      // Deadlines may have passed while the member was down, and no new entry may come to trigger the check.
      this.#expiry?.look()
      this.#startup.resolve(this)
    })
    if (this.members.length === 1 && this.#isLeader) timeExchange.adoptWallClocks()
  }

  #shareTime(): void {
    const { proposalTimeoutMs } = this.#options
    this.#parts.link.trySend({ type: 'cluster-time', nowMs: this.nowMs(), proposalTimeoutMs })
  }

  #restore(snapshot: LogPosition): void {
    const { applier, health, membership, snapshots, time } = this.#parts
    this.#isRestoring = true
    health.hashes.stop()
    snapshots.restore(snapshot).then(
      (head) => {
        time.notBefore(head.timeMs)
        membership.restore(head)
        applier.skipTo(snapshot)
        this.#isRestoring = false
        if (this.#hasEnded) return
        snapshots.resumeAfter(snapshot)
        membership.publish()
        this.#drain()
        this.#waitForWork()
      },
      (error: unknown) => this.#fail(toError(error)),
    )
  }

  #scheduleHousekeeping(): void {
    const { timers, clock } = this.#options
    this.#cancelHousekeeping = timers.after(msUntilWholeSecond(clock.monotonicMs()), () => this.#housekeeping())
  }

  #housekeeping(): void {
    // The consensus thread does not wake this one for reports without news.
    if (this.#options.pipeline.committed.reader.hasNext() && !this.#isRestoring) this.#drain()
    if (this.#hasEnded) return
    const { clockReset, findProblems, measure, loopDelaySeconds } = this.#options
    const { applier, health, link, membership, proposals, skews, snapshots, timeExchange } = this.#parts
    measure?.()
    health.metrics.state({
      appliedIndex: applier.index,
      term: applier.term,
      pending: proposals.count,
      problems: health.problemTexts.length,
      hasRoom: health.hasRoom(),
      loopDelaySeconds: loopDelaySeconds?.(),
    })
    if (this.#state === 'serving') {
      membership.publishAt(applier.index)
      proposals.tick()
      timeExchange.ask()
      this.#shareTime()
      health.problems.note(findClockSkewProblems(skews, this.clockOffsetMs(), clockReset?.hint))
      health.problems.note(snapshots.problems)
      health.problems.note(findProblems?.() ?? {})
    }
    this.#scheduleHousekeeping()
    if (!membership.isPublished) return
    // Do not age out health warnings during a snapshot restore: the reports that renew them are not being read.
    if (!this.#isRestoring) health.problems.passSecond()
    health.compareHashes(this.opened.identity.memberId, membership.configuration.voters)
    const skewMs = this.#state === 'serving' ? skews.ownMs : undefined
    link.trySend({
      type: 'health',
      problems: health.problemTexts,
      peerProblems: health.problems.aboutPeers,
      report: { hash: health.hashes.own, skewMs },
    })
  }

  /** Stops all timers, and fails all pending requests. */
  #stopComponents(): void {
    const { health, link, membership, proposals, timeExchange } = this.#parts
    link.close()
    this.#expiry?.stop()
    this.#cancelHousekeeping?.()
    timeExchange.stop()
    health.hashes.stop()
    proposals.end()
    this.#parts.reads.stop()
    this.#parts.renewals.stop()
    this.#parts.leases.stop()
    membership.stop()
  }

  #explained(error: Error): Error {
    return this.#options.explain?.(error, this.#opened?.identity.memberId) ?? error
  }

  #fail(cause: Error): void {
    if (this.#hasEnded) return
    const { pipeline, log, onFatal } = this.#options
    const error = this.#explained(cause)
    const wasStarting = this.#state === 'starting'
    this.#state = 'failed'
    // A failure during start-up is not logged, because the start's promise rejects with it.
    if (!wasStarting) log.error('this member has failed', { reason: describeError(error).join('; ') })
    this.#stopComponents()
    void this.#parts.snapshots.stopWriting()
    this.#closeWait?.resolve()
    if (wasStarting) void pipeline.end().finally(() => this.#startup.reject(error))
    else onFatal(error)
  }

  async #waitUntil(until: 'idle' | 'log-closed', graceMs: number): Promise<void> {
    let timer: NodeJS.Timeout | undefined
    await new Promise<void>((resolve) => {
      // The injected timers do not keep the process alive, and this one must fire.
      timer = setTimeout(resolve, graceMs)
      this.#closeWait = { until, resolve }
    })
    clearTimeout(timer)
  }
}

const toError = (error: unknown): Error => (error instanceof Error ? error : new Error(String(error)))
