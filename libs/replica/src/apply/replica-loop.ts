/**
 * The replica: sends proposals into the pipeline, applies committed entries to the state machine in order, and answers the
 * callers. All in one thread, in steps of a few milliseconds.
 */
import { assert, type Clock, describeError, type Logger, type Meter } from '@cluster/prelude'
import {
  type Configuration,
  changeConfiguration,
  decodeChange,
  emptyConfiguration,
  type MemberId,
  membersOf,
  type Role,
} from '@cluster/raft'
import { createClusterTime } from '../cluster-time.ts'
import { entryDataHeadBytes, entryKind, numberOfEntry, timeOfEntry } from '../entry.ts'
import { foreignData, NotCommitted, ReplicaError } from '../errors.ts'
import { alone, decodeFounders, foundingConfiguration } from '../founding.ts'
import {
  type MembershipChange,
  type MembershipStore,
  ticketedChangeOf,
  toConfigurationChange,
} from '../member-changes.ts'
import { createReplicaMetrics } from '../metrics.ts'
import { clockFindings, type Findings, flood, noTime, Problems, slowDisk } from '../problems.ts'
import type { ProposalFailure, ReplicaPort, ReplicaStatus, Settled } from '../replica.ts'
import type { InPlaceCodec, StateMachine } from '../state-machine.ts'
import type { Opened, Release } from '../threads/opened.ts'
import type { Pipeline } from '../threads/pipeline.ts'
import { decodeText, encodeText, entryHeadBytes, recordKind } from '../threads/records.ts'
import {
  decodeSnapshotPart,
  encodeSnapshotPart,
  type Install,
  type SnapshotRequest,
} from '../threads/snapshot-records.ts'
import type { Timers } from '../timers.ts'
import type {
  ClockRequest,
  ClockResponse,
  Exclusion,
  HealthReport,
  MembershipView,
  StateHash,
} from '../transport/peers.ts'
import { createDiskSpaceCheck } from './disk-space.ts'
import { createExpiry, type Expiry } from './expiry.ts'
import { Proposals, slowSeconds, type WaitingLimits } from './proposals.ts'
import { readSnapshot } from './read-snapshot.ts'
import { SnapshotExchange } from './snapshot-exchange.ts'
import {
  createSnapshotter,
  type SnapshotFiles,
  type SnapshotLimits,
  type SnapshotPosition,
  type Snapshotter,
} from './snapshotter.ts'
import { StateHashes } from './state-hashes.ts'
import { TimeExchange } from './time-exchange.ts'

export type ReplicaOptions<Command, Outcome> = {
  readonly machine: StateMachine<Command, Outcome>
  readonly codec: InPlaceCodec<Command>
  readonly roster: MembershipStore
  readonly pipeline: Pipeline
  readonly snapshots: SnapshotFiles
  readonly clock: Pick<Clock, 'nowMs' | 'monotonicMs'>
  readonly timers: Timers
  readonly log: Logger
  readonly meter: Meter
  /** The first word in the names of metrics. */
  readonly metricsPrefix: string
  /** Called once a second, for metrics of the state. */
  readonly measure?: () => void
  /** Where log and snapshots are, for messages. */
  readonly directory: string
  /** If given, the log of any other member is refused. */
  readonly memberId?: string
  readonly snapshotLimits: SnapshotLimits
  readonly waitingLimits: WaitingLimits
  /** The data of an entry at most: less than a segment of the log. */
  readonly entryBytesMax: number
  /** Whatever the log says, this member is alone from now on. */
  readonly isForcedNewCluster?: boolean | undefined
  /** Who this member is by its settings. If the data directory knows these as another member's, it is refused. */
  readonly configured?: { readonly name: string; readonly peerUrls: readonly string[] }
  /** Gives up the start. */
  readonly signal?: AbortSignal | undefined
  /** How long a proposal waits at most for its commit. */
  readonly proposalTimeoutMs: number
  /** The longest delay of the event loop since the last call; absent: not measured. */
  readonly loopDelaySeconds?: () => number
  /** Puts an error into the program's own words, before it is logged or thrown. */
  readonly explain?: (error: Error, memberId: string | undefined) => Error
  /** Called once when a part of the member has failed. Everybody who waits was told; nothing is acknowledged any more. */
  readonly onFatal: (error: Error) => void
}

/** A replica at work, and the way to end it. */
export interface RunningReplica<Command, Outcome> extends ReplicaPort<Command, Outcome> {
  /** What the log found when it was opened. */
  readonly opened: Opened
  /** Takes a snapshot now. */
  readonly snapshot: () => Promise<void>
  /** Takes no more proposals, waits up to `graceMs` for those at work, closes the log and ends the pipeline. */
  readonly close: (graceMs: number) => Promise<void>
}

/** How long applying goes on before others have their turn. */
const sliceMs = 4
const figuresMs = 1000
const retryMs = 10
const changeRetryMs = 250
const removedAfterMs = 1000
/** For the hash of a member that ends because of it: the others shall name that member, too. */
const lastWordsMs = 1000
const slowFlushSeconds = 0.1
/** A member that starts needs the time in an answer that took no longer than this, or than half an election timeout. */
const timeAnswerMsMax = 500

/**
 * Reads what the log holds and begins to serve: resolves when there is a leader and everything before its term is applied.
 *
 * @throws what opening the log threw; ReplicaError `replica/unknown-snapshot`, `replica/unknown-entry`
 */
export function startReplica<Command, Outcome>(
  options: ReplicaOptions<Command, Outcome>,
): Promise<RunningReplica<Command, Outcome>> {
  return new Promise((resolve, reject) => new ReplicaLoop(options, resolve, reject).start())
}

class ReplicaLoop<Command, Outcome> implements RunningReplica<Command, Outcome> {
  readonly #options: ReplicaOptions<Command, Outcome>
  readonly #pipeline: Pipeline
  readonly #time: ReturnType<typeof createClusterTime>
  readonly #timeExchange: TimeExchange
  readonly #figures: ReturnType<typeof createReplicaMetrics>
  readonly #proposals: Proposals<Command, Outcome>
  readonly #hasRoom: () => boolean
  readonly #machine: StateMachine<Command, Outcome>
  readonly #expiry: Expiry | undefined
  readonly #exchange: SnapshotExchange
  readonly #problems: Problems
  readonly #hashes: StateHashes
  readonly #startedMs: number
  readonly #onStarted: (replica: RunningReplica<Command, Outcome>) => void
  readonly #onNotStarted: (error: Error) => void
  #snapshotter: Snapshotter | undefined
  #opened: Opened | undefined
  #role: Role | undefined
  #configuration: Configuration = emptyConfiguration
  /** Membership changes that somebody waits for, by ticket. */
  readonly #changes = new Map<string, (failure: ProposalFailure | undefined) => void>()
  #lastTicket = 0
  /** The entry that added the latest member. With an older snapshot, that member would take its own data for foreign. */
  #addedAt = 0
  /** The time of the slow flushes since the last quick one. */
  #slowFlushesSeconds = 0
  #forgotten: readonly MemberId[] = []
  /** What consensus was told of the members last. */
  #toldMembers: string | undefined
  #leaderSinceMs = 0
  #followers: ReplicaStatus['followers'] = {}
  #appliedIndex = 0
  #appliedTerm = 0
  /** Bytes of entries of others applied since the snapshotter heard of them last. */
  #appliedBytes = 0
  #state: 'starting' | 'serving' | 'closing' | 'closed' | 'failed' = 'starting'
  #isTurnSoon = false
  #isArmed = false
  /** The log was read to its end. */
  #isRecovered = false
  /** The snapshot is being read; entries wait. */
  #isRestoring = false
  #cancelFigures: (() => void) | undefined
  #onClosed: (() => void) | undefined
  #onIdle: (() => void) | undefined

  constructor(
    options: ReplicaOptions<Command, Outcome>,
    onStarted: (replica: RunningReplica<Command, Outcome>) => void,
    onNotStarted: (error: Error) => void,
  ) {
    this.#options = options
    this.#pipeline = options.pipeline
    this.#time = createClusterTime(options.clock)
    this.#machine = options.machine
    this.#figures = createReplicaMetrics(options.meter, options.metricsPrefix)
    const { pipeline, timers, log, directory, entryBytesMax } = options
    this.#problems = new Problems(log)
    this.#timeExchange = new TimeExchange({
      time: this.#time,
      origin: pipeline.origin,
      monotonicMs: () => options.clock.monotonicMs(),
      timers,
      isLeader: () => this.#role?.kind === 'leader',
      isMajorityWith: (others) => {
        const { voters } = this.#configuration
        return 2 * voters.filter((id) => id === this.opened.identity.memberId || others.has(id)).length > voters.length
      },
      send: (question) => this.#tellIfRoom(recordKind.clockRequest, question),
      onWaiting: () => this.#problems.note(noTime),
    })
    this.#hashes = new StateHashes(options.machine.content, timers)
    this.#proposals = new Proposals({
      pipeline,
      codec: options.codec,
      limits: options.waitingLimits,
      timers,
      log,
      nowMs: this.#time.nowMs,
      entryBytesMax,
      timeoutMs: options.proposalTimeoutMs,
      // Among several members there are other reasons, and consensus knows which.
      onSlow: () => this.#problems.note(this.members.length === 1 ? slowDisk : {}),
      onFailed: (failure) => {
        this.#figures.proposalFailed(failure)
        if (failure === 'too-many') this.#problems.note(flood)
      },
    })
    this.#hasRoom = createDiskSpaceCheck({
      hasRoom: () => pipeline.hasRoom,
      isServing: () => this.#state === 'serving',
      log,
      directory,
    })
    this.#exchange = new SnapshotExchange({
      snapshots: options.snapshots,
      snapshotWith: (index) => this.#snapshotWith(Math.max(index, this.#addedAt)),
      log,
      sendPart: (part) => this.#tell(recordKind.snapshotPart, encodeSnapshotPart(part)),
      askFor: (request) => this.#tell(recordKind.snapshotRequest, encodeText(request)),
      stored: (stored) => this.#tell(recordKind.snapshotStored, encodeText(stored)),
    })
    this.#startedMs = options.clock.nowMs()
    this.#onStarted = onStarted
    this.#onNotStarted = onNotStarted
    const { deadlines } = options.machine
    this.#expiry =
      deadlines &&
      createExpiry({
        // One member decides what has expired; the others hear of it through the log.
        nextDeadlineMs: () => (this.#role?.kind === 'leader' ? deadlines.nextMs() : undefined),
        nowMs: () => this.#time.nowMs(),
        propose: (timeMs, settled) => this.#add(deadlines.commandAt(timeMs), settled),
        timers: options.timers,
      })
  }

  start(): void {
    this.#pipeline.onFatal((error) => this.#fail(error))
    const { signal } = this.#options
    const giveUp = (): void => {
      if (this.#state === 'starting') this.#fail(signal?.reason)
    }
    if (signal?.aborted === true) giveUp()
    else signal?.addEventListener('abort', giveUp, { once: true })
    this.#arm()
    if (this.#state !== 'failed') this.#figuresLater()
  }

  get appliedIndex(): number {
    return this.#appliedIndex
  }

  get appliedTerm(): number {
    return this.#appliedTerm
  }

  get opened(): Opened {
    assert(this.#opened !== undefined, 'a replica is handed out after its log was opened')
    return this.#opened
  }

  get members(): readonly MemberId[] {
    return membersOf(this.#configuration)
  }

  get forgotten(): readonly MemberId[] {
    return this.#forgotten
  }

  get status(): ReplicaStatus {
    const { memberId, clusterId } = this.opened.identity
    return {
      memberId,
      clusterId,
      leaderId: this.#role?.leader,
      leaderSinceMs: this.#leaderSinceMs,
      startedMs: this.#startedMs,
      isLeader: this.#role?.kind === 'leader',
      hasRoom: this.#hasRoom(),
      problems: this.#problemTexts,
      comparedIndex: this.#hashes.comparedIndex,
      followers: this.#followers,
    }
  }

  get #problemTexts(): readonly string[] {
    const { texts } = this.#problems
    return this.#hasRoom() ? texts : [...texts, 'the disk is full: writes are refused until there is room']
  }

  nowMs(): number {
    return this.#time.nowMs()
  }

  propose(command: Command, settle: (settled: Settled<Outcome>) => void): void {
    if (this.#state !== 'serving') this.#proposals.refuse(settle, 'stopped')
    else if (!this.#hasRoom() && this.#machine.takesRoom?.(command) !== false)
      this.#proposals.refuse(settle, 'no-space')
    else this.#add(command, settle)
  }

  #add(command: Command, settle: (settled: Settled<Outcome>) => void): void {
    if (this.#state === 'failed') {
      this.#proposals.refuse(settle, 'stopped')
      return
    }
    this.#proposals.add(command, settle)
    this.#turnSoon()
  }

  /** One turn at the end of this one: so that all proposals of a turn are one wake-up. */
  #turnSoon(): void {
    if (this.#isTurnSoon) return
    this.#isTurnSoon = true
    this.#options.timers.nextTurn(this.#turn)
  }

  readonly #turn = (): void => {
    this.#isTurnSoon = false
    if (this.#state === 'failed' || this.#state === 'closed') return
    this.#proposals.publish()
    if (this.#pipeline.committed.reader.hasNext() && !this.#isRestoring) this.#drain()
    this.#arm()
  }

  #arm(): void {
    if (this.#isArmed || this.#isRestoring || this.#state === 'failed' || this.#state === 'closed') return
    this.#isArmed = true
    this.#pipeline.whenWork(this.#onWork)
  }

  readonly #onWork = (): void => {
    this.#isArmed = false
    if (this.#state === 'failed' || this.#state === 'closed') return
    this.#drain()
    this.#arm()
  }

  /** Applies what has been committed, for a few milliseconds. */
  #drain(): void {
    const { committed } = this.#pipeline
    const untilMs = this.#options.clock.monotonicMs() + sliceMs
    let isLate = false
    while (!isLate && !this.#isRestoring && committed.next()) {
      try {
        this.#take()
      } catch (error) {
        // A failed state machine must not go on: whatever it does next is not what the log says.
        this.#fail(error instanceof Error ? error : new Error(String(error)))
        return
      }
      isLate = this.#options.clock.monotonicMs() > untilMs
    }
    committed.reader.release(committed.reader.position)
    this.#proposals.writeWaiting()
    this.#proposals.publish()
    this.#afterApply()
    if (isLate) this.#turnSoon()
  }

  #take(): void {
    const { committed } = this.#pipeline
    switch (committed.kind) {
      case recordKind.ownRun: {
        const { view, offset } = committed
        const index = view.getFloat64(offset, true)
        const term = view.getFloat64(offset + 8, true)
        this.#applyOwn(index, term, view.getUint32(offset + 16, true), view.getUint32(offset + 20, true))
        return
      }
      case recordKind.entry: {
        const { view, offset } = committed
        const index = view.getFloat64(offset, true)
        const term = view.getFloat64(offset + 8, true)
        this.#applyEntry(index, term, view.getFloat64(offset + 16, true))
        return
      }
      case recordKind.opened:
        this.#onOpened(decodeText<Opened>(committed.content()))
        return
      case recordKind.recovered:
        this.#isRecovered = true
        if (this.#options.isForcedNewCluster) this.#forgetOthers()
        else this.#refuseForeign()
        this.#tellMembers()
        return
      case recordKind.role:
        this.#role = decodeText<Role>(committed.content())
        this.#leaderSinceMs = this.#options.clock.nowMs()
        this.#followers = {}
        if (this.#state === 'serving' && this.#role.leader !== undefined)
          this.#options.log.info('the store has a leader', { member: this.#role.leader, term: this.#role.term })
        this.#timeExchange.noteNewLeader()
        return
      case recordKind.caughtUp:
        this.#serveWithTime(decodeText<number>(committed.content()))
        return
      case recordKind.excluded:
        throw decodeText<Exclusion>(committed.content()) === 'removed' ? wasRemoved() : this.#lostLog()
      case recordKind.findings:
        this.#problems.note(decodeText<Findings>(committed.content()))
        return
      case recordKind.followers:
        this.#followers = decodeText<ReplicaStatus['followers']>(committed.content())
        return
      case recordKind.hash:
        this.#hashes.hear(...decodeText<[MemberId, StateHash]>(committed.content()))
        return
      case recordKind.clockRequest: {
        const [member, question] = decodeText<[MemberId, ClockRequest]>(committed.content())
        this.#tellIfRoom(recordKind.clock, [member, this.#timeExchange.answer(question)])
        return
      }
      case recordKind.clock:
        this.#timeExchange.hear(...decodeText<[MemberId, ClockResponse]>(committed.content()))
        return
      case recordKind.snapshotRequest:
        this.#exchange.request(decodeText<SnapshotRequest>(committed.content()))
        return
      case recordKind.snapshotPart:
        this.#exchange.receive(decodeSnapshotPart(committed.content()))
        return
      case recordKind.install:
        this.#install(decodeText<Install>(committed.content()))
        return
      default:
        assert(committed.kind === recordKind.close, `a record of kind ${committed.kind} for the store`)
        this.#onClosed?.()
    }
  }

  /** The hot path: our own proposals, as they were proposed. */
  #applyOwn(firstIndex: number, term: number, firstNumber: number, count: number): void {
    this.#appliedTerm = term
    for (let at = 0; at < count; at++) {
      const number = (firstNumber + at) >>> 0
      const waiter = this.#proposals.take(number)
      const index = firstIndex + at
      try {
        const outcome = this.#machine.apply(waiter.command, { index, timeMs: waiter.timeMs })
        this.#appliedIndex = index
        if (this.#hashes.isDue(number, waiter.timeMs)) this.#hashState(index)
        this.#proposals.tell(waiter, { kind: 'applied', outcome, index, term })
      } catch (error) {
        // It has left the line, so nobody else would tell it.
        this.#proposals.tell(waiter, { kind: 'failed', failure: 'stopped' })
        throw error
      }
    }
  }

  #applyEntry(index: number, term: number, kind: number): void {
    const { committed } = this.#pipeline
    this.#appliedBytes += committed.sizeBytes
    switch (kind) {
      case entryKind.command: {
        const timeMs = timeOfEntry(committed.view, committed.offset + entryHeadBytes)
        this.#time.notBefore(timeMs)
        this.#machine.apply(this.#decode(index), { index, timeMs })
        if (this.#hashes.isDue(numberOfEntry(committed.view, committed.offset + entryHeadBytes), timeMs))
          this.#hashState(index)
        break
      }
      case entryKind.empty:
        if (index === 1) this.#found(committed.content(entryHeadBytes).slice())
        break
      case entryKind.configuration:
        this.#applyChange(index, committed.content(entryHeadBytes).slice())
        break
      default:
        throw unknownEntry(index, `it is of kind ${kind}`)
    }
    this.#appliedIndex = index
    this.#appliedTerm = term
  }

  #hashState(index: number): void {
    if (this.#isRecovered && this.members.length > 1) this.#hashes.begin(index)
  }

  #found(data: Uint8Array): void {
    this.#configuration = foundingConfiguration(data, this.opened.identity.memberId)
    this.#options.roster.found(decodeFounders(data))
  }

  /** Nobody would ever elect this member, and it would wait for ever. One that joins knows of nobody yet. */
  #refuseForeign(): void {
    const { memberId: self, clusterId } = this.opened.identity
    const { roster, configured, directory } = this.#options
    const { members, removed } = roster.read(clusterId)
    if (removed.includes(self)) throw wasRemoved()
    if (this.members.length > 0 && !this.members.includes(self)) throw foreignData(self, this.members)
    // A backup has an id that its roster does not list. Whoever keeps the roster says how to restore it.
    if (!members.some(({ id }) => id === self)) return
    // Two processes with one id could vote twice.
    const here = members.filter(({ peerUrls }) => peerUrls.some((url) => configured?.peerUrls.includes(url)))
    const meant = here.find(({ name }) => name === configured?.name)
    if (meant === undefined || here.some(({ id }) => id === self)) return
    throw new ReplicaError(
      'replica/other-member',
      `${directory} is the data directory of member ${self}, but name and peer URL are those of member ${meant.id}`,
      { hint: `start it with its own data directory; if that is lost, remove member ${meant.id} and add a new one` },
    )
  }

  #lostLog(): ReplicaError {
    const { memberId } = this.opened.identity
    return new ReplicaError(
      'replica/lost-log',
      `member ${memberId} was part of this cluster before, and its data directory is empty or too old: it has forgotten votes and entries`,
      {
        hint: `remove member ${memberId}, add a member with another id, delete ${this.#options.directory}, and let that one join`,
      },
    )
  }

  #forgetOthers(): void {
    const self = this.opened.identity.memberId
    this.#forgotten = this.members.filter((member) => member !== self)
    this.#configuration = alone(self)
  }

  #applyChange(index: number, data: Uint8Array): void {
    const change = decodeChange(data)
    const asked = ticketedChangeOf(change)
    const after = changeConfiguration(this.#configuration, change)
    if (after.ok) {
      this.#configuration = after.value
      if (asked?.change.kind === 'add') this.#addedAt = index
      if (asked !== undefined) this.#options.roster.change(asked.change, index)
      this.#tellMembers()
    }
    if (asked === undefined) return
    this.#changes.get(asked.ticket)?.(after.ok ? undefined : 'timeout')
    const isRemoved = asked.change.kind === 'remove' && asked.change.id === this.opened.identity.memberId
    // Whoever asked for it gets an answer first.
    if (isRemoved) this.#options.timers.after(removedAfterMs, () => this.#fail(wasRemoved()))
  }

  changeMembers(change: MembershipChange): Promise<void> {
    const { pipeline, timers, proposalTimeoutMs } = this.#options
    this.#lastTicket += 1
    const ticket = `${pipeline.origin}-${this.#lastTicket}`
    return new Promise((resolve, reject) => {
      const settle = (failure: ProposalFailure | undefined): void => {
        cancel()
        this.#changes.delete(ticket)
        if (failure === undefined) resolve()
        else reject(this.#explained(new NotCommitted('a membership change', failure)))
      }
      const cancel = timers.after(proposalTimeoutMs, () => settle('timeout'))
      this.#changes.set(ticket, settle)
      this.#askFor(ticket, change)
    })
  }

  /** Again and again: the leader may be dead, or busy with another change. It ignores copies. */
  #askFor(ticket: string, change: MembershipChange): void {
    const { roster, timers } = this.#options
    this.#tell(recordKind.change, encodeText(toConfigurationChange({ ticket, change })))
    timers.after(changeRetryMs, () => {
      const settle = this.#changes.get(ticket)
      if (settle === undefined) return
      // Somebody else has asked for the same, or it came in a snapshot.
      const isAdded = change.kind === 'add' && this.members.includes(change.id)
      const isRemoved = change.kind === 'remove' && roster.read(this.status.clusterId).removed.includes(change.id)
      if (isAdded || isRemoved) settle(undefined)
      else this.#askFor(ticket, change)
    })
  }

  async #snapshotWith(index: number): Promise<SnapshotPosition> {
    const snapshotter = this.#snapshotter
    assert(snapshotter !== undefined, 'a leader has read its own snapshot')
    // Consensus is ahead of the store, most of all when this member has just begun to lead.
    while (this.#appliedIndex < index && this.#state !== 'failed' && this.#state !== 'closed') {
      await new Promise<void>((resolve) => this.#options.timers.after(retryMs, resolve))
    }
    if (snapshotter.newest.index < index) await snapshotter.take()
    if (snapshotter.newest.index < index) throw new Error(`no snapshot with entry ${index} could be written`)
    return snapshotter.newest
  }

  /** Tells consensus something that must not get lost while the ring is full. */
  #tell(kind: number, message: Uint8Array): void {
    if (this.#state === 'failed' || this.#state === 'closed') return
    const { sender } = this.#pipeline
    if ((sender.isBusy && !sender.resume()) || !sender.send(kind, message)) {
      this.#options.timers.after(retryMs, () => this.#tell(kind, message))
      return
    }
    sender.publish()
  }

  #serveWithTime(electionMs: number): void {
    this.#timeExchange.learn(Math.max(timeAnswerMsMax, electionMs / 2), () => {
      this.#state = 'serving'
      // Deadlines may have passed, and no entry may come that makes anybody look.
      this.#expiry?.look()
      this.#onStarted(this)
    })
    if (this.members.length === 1 && this.#role?.kind === 'leader') this.#timeExchange.know()
  }

  /** Consensus needs to know where the others are. What finds no room now is told a second later. */
  #tellMembers(): void {
    // The first news is what consensus begins with: it must be of the last entry that the log held.
    if (!this.#isRecovered) return
    const { sender } = this.#pipeline
    const { memberId: self, clusterId } = this.opened.identity
    const listed = this.#options.roster.read(clusterId)
    if (listed.rendered === this.#toldMembers || (sender.isBusy && !sender.resume())) return
    const news: MembershipView = { self, clusterId, configuration: this.#configuration, ...listed }
    if (!sender.send(recordKind.members, encodeText(news))) return
    this.#toldMembers = listed.rendered
    sender.publish()
  }

  #decode(index: number): Command {
    try {
      return this.#options.codec.decode(this.#pipeline.committed.content(entryHeadBytes + entryDataHeadBytes))
    } catch (cause) {
      throw unknownEntry(index, 'its command cannot be read', cause)
    }
  }

  #onOpened(opened: Opened): void {
    this.#opened = opened
    const owner = opened.identity.memberId
    const { memberId = owner, directory } = this.#options
    if (owner !== memberId) {
      throw new ReplicaError('replica/wrong-identity', `${directory} belongs to member ${owner}, not to ${memberId}`, {
        hint: 'give each member a directory of its own',
      })
    }
    for (const warning of opened.warnings) this.#options.log.warn('log repaired', { repair: warning })
    const { snapshot } = opened
    if (snapshot === undefined) this.#beginSnapshots({ index: 0, term: 0 })
    else this.#replaceState(snapshot)
  }

  /** The snapshot of the leader takes the place of entries that nobody has any more. */
  #install({ settled, ...snapshot }: Install): void {
    if (settled !== undefined) this.#proposals.giveUp(settled)
    void this.#snapshotter?.close()
    this.#replaceState(snapshot)
  }

  #replaceState(snapshot: SnapshotPosition): void {
    this.#isRestoring = true
    this.#hashes.stop()
    this.#restore(snapshot).then(
      () => {
        this.#isRestoring = false
        if (this.#state === 'failed' || this.#state === 'closed') return
        this.#beginSnapshots(snapshot)
        this.#tellMembers()
        this.#drain()
        this.#arm()
      },
      (error: unknown) => this.#fail(error instanceof Error ? error : new Error(String(error))),
    )
  }

  async #restore(snapshot: SnapshotPosition): Promise<void> {
    const startMs = this.#options.clock.monotonicMs()
    const head = await readSnapshot(snapshot, this.#options)
    this.#time.notBefore(head?.timeMs ?? 0)
    this.#configuration = head?.configuration ?? alone(this.opened.identity.memberId)
    this.#appliedIndex = snapshot.index
    this.#appliedTerm = snapshot.term
    const seconds = (this.#options.clock.monotonicMs() - startMs) / 1000
    this.#options.log.info('snapshot restored', { index: snapshot.index, seconds })
  }

  #beginSnapshots(newest: SnapshotPosition): void {
    const { snapshots, snapshotLimits, clock, timers, log } = this.#options
    this.#snapshotter = createSnapshotter(newest, {
      machine: this.#machine,
      snapshots,
      limits: snapshotLimits,
      clock,
      timers,
      log,
      // A wrong wall clock must not get into a snapshot: whoever reads it would jump to that time.
      nowMs: () => this.#timeExchange.provedMs,
      configuration: () => this.#configuration,
      release: (snapshot, keepAfterIndex) => this.#tellIfRoom(recordKind.release, { snapshot, keepAfterIndex }),
      measured: this.#figures.snapshotEnded,
    })
  }

  /** Missed when the ring is full just now: the next one of its kind makes up for it. */
  #tellIfRoom(kind: number, message: Release | HealthReport | ClockRequest | [MemberId, ClockResponse]): void {
    const { sender } = this.#pipeline
    if (this.#state === 'failed' || this.#state === 'closed') return
    if (sender.isBusy && !sender.resume()) return
    sender.send(kind, encodeText(message))
    sender.publish()
  }

  #afterApply(): void {
    // A leader that does not serve yet must make snapshots too: its majority may need one.
    if (!this.#isRecovered) return
    if (this.#state !== 'starting') this.#expiry?.look()
    const bytes = this.#appliedBytes + this.#proposals.takeWrittenBytes()
    this.#appliedBytes = 0
    this.#snapshotter?.applied({ index: this.#appliedIndex, term: this.#appliedTerm }, bytes)
    this.#pipeline.takeFlushes(this.#onFlush)
    if (this.#proposals.count === 0) this.#onIdle?.()
  }

  readonly #onFlush = ({ seconds, entries }: { readonly seconds: number; readonly entries: number }): void => {
    this.#figures.flushed(seconds, entries)
    this.#slowFlushesSeconds = seconds > slowFlushSeconds ? this.#slowFlushesSeconds + seconds : 0
    if (this.#slowFlushesSeconds > slowSeconds) this.#problems.note(slowDisk)
  }

  #figuresLater(): void {
    this.#cancelFigures = this.#options.timers.after(figuresMs, () => {
      this.#options.measure?.()
      this.#figures.state({
        appliedIndex: this.#appliedIndex,
        term: this.#appliedTerm,
        pending: this.#proposals.count,
        problems: this.#problemTexts.length,
        hasRoom: this.#hasRoom(),
        loopDelaySeconds: this.#options.loopDelaySeconds?.(),
      })
      if (this.#state === 'serving') {
        this.#tellMembers()
        this.#timeExchange.ask()
        this.#problems.note(clockFindings(this.#options.clock.nowMs() - this.#time.nowMs()))
      }
      this.#figuresLater()
      if (this.#toldMembers !== undefined) this.#report()
    })
  }

  #report(): void {
    // Meanwhile nothing is heard from consensus.
    if (!this.#isRestoring) this.#problems.passSecond()
    try {
      this.#problems.note(this.#hashes.compare(this.opened.identity.memberId, this.#configuration.voters))
    } catch (error) {
      assert(error instanceof ReplicaError, 'a comparison fails by name')
      this.#options.timers.after(lastWordsMs, () => this.#fail(error))
    }
    const report: HealthReport = { problems: this.#problemTexts, hash: this.#hashes.own }
    this.#tellIfRoom(recordKind.report, report)
  }

  snapshot(): Promise<void> {
    return this.#snapshotter?.take() ?? Promise.resolve()
  }

  #endWaiting(): void {
    this.#proposals.end()
    for (const settle of this.#changes.values()) settle('stopped')
  }

  #stopTimers(): void {
    this.#expiry?.stop()
    this.#cancelFigures?.()
    this.#timeExchange.stop()
    this.#hashes.stop()
  }

  #explained(error: Error): Error {
    return this.#options.explain?.(error, this.#opened?.identity.memberId) ?? error
  }

  #fail(cause: Error): void {
    if (this.#state === 'failed' || this.#state === 'closed') return
    const error = this.#explained(cause)
    const wasStarting = this.#state === 'starting'
    this.#state = 'failed'
    this.#stopTimers()
    // Whoever starts it is told by the error itself.
    if (!wasStarting) this.#options.log.error('the store has failed', { reason: describeError(error).join('; ') })
    this.#endWaiting()
    void this.#snapshotter?.close()
    this.#onIdle?.()
    this.#onClosed?.()
    if (wasStarting) void this.#pipeline.end().finally(() => this.#onNotStarted(error))
    else this.#options.onFatal(error)
  }

  async close(graceMs: number): Promise<void> {
    if (this.#state === 'closing' || this.#state === 'closed') return
    const wasServing = this.#state === 'serving'
    if (wasServing) this.#state = 'closing'
    this.#expiry?.stop()
    // In this order: a snapshot that is made for another member is given up.
    await this.#snapshotter?.close()
    await this.#exchange.close()
    if (wasServing && this.#proposals.count > 0) {
      await this.#within(graceMs, (resolve) => {
        this.#onIdle = resolve
      })
    }
    if (this.#isClosing()) await this.#within(graceMs, (resolve) => this.#sendClose(resolve))
    this.#stopTimers()
    this.#endWaiting()
    this.#state = 'closed'
    await this.#pipeline.end()
  }

  /** Not failed meanwhile. */
  #isClosing(): boolean {
    return this.#state === 'closing'
  }

  #sendClose(closed: () => void): void {
    const { sender } = this.#pipeline
    this.#onClosed = closed
    if (sender.isBusy) return
    this.#pipeline.expectEnd()
    sender.send(recordKind.close, new Uint8Array(0))
    sender.publish()
  }

  #within(graceMs: number, begin: (resolve: () => void) => void): Promise<void> {
    return new Promise((resolve) => {
      // Unlike the other timers this one must fire, or closing would wait for ever.
      const timer = setTimeout(resolve, graceMs)
      begin(() => {
        clearTimeout(timer)
        resolve()
      })
    })
  }
}

const wasRemoved = (): ReplicaError =>
  new ReplicaError('replica/removed', 'this member has been removed from its cluster', {
    hint: 'delete its data directory; it can join again as a new member',
  })

const unknownEntry = (index: number, why: string, cause?: unknown): ReplicaError =>
  new ReplicaError('replica/unknown-entry', `entry ${index} of the log cannot be applied: ${why}`, {
    hint: 'start the program that wrote the data directory, or a newer one',
    cause,
  })
