/**
 * The part between store, log and other members: it drives the `Raft`. Proposals go in, and what each `Ready` asks for goes
 * out: entries to the log, committed ones to the store, messages to the others. It reads only the head of an entry, which
 * says who proposed it. Which thread owns what, and why: docs/decisions/013-replication.md.
 */
import { assert, type Random } from '@cluster/prelude'
import {
  type ConfigurationChange,
  decodeChange,
  type Entry,
  type HardState,
  type InstallSnapshot,
  type MemberId,
  type Message,
  membersOf,
  Raft,
  type Ready,
  type Role,
  type Snapshot,
} from '@cluster/raft'
import { nameOfKind } from '../entry.ts'
import { foundingConfiguration } from '../founding.ts'
import { ticketedChangeOf } from '../member-changes.ts'
import type { Opened, Release } from '../threads/opened.ts'
import { Outbox, type Outgoing, type OwnRun } from '../threads/outbox.ts'
import { controlWord, type PipelineMemory } from '../threads/pipeline-memory.ts'
import { decodeText, encodeText, entryHeadBytes, MessageReceiver, recordKind } from '../threads/records.ts'
import { RingReader, RingWriter } from '../threads/ring.ts'
import {
  decodeSnapshotPart,
  encodeSnapshotPart,
  type Install,
  type SnapshotRequest,
  type StoredSnapshot,
} from '../threads/snapshot-records.ts'
import type { Wake } from '../threads/wake.ts'
import type {
  ClockRequest,
  ClockResponse,
  HealthReport,
  MemberStatus,
  MembershipView,
  PeerMessage,
  Peers,
} from '../transport/peers.ts'
import { Blocks } from './blocks.ts'
import { HeartbeatMetrics } from './heartbeat-metrics.ts'
import { PendingProposals, ProposalDeduplicator } from './pending-proposals.ts'
import { pickTransferee, QuickElections } from './quick-elections.ts'
import { RecentEntries, recentEntriesMax } from './recent-entries.ts'
import { RecoveredLog } from './recovered-log.ts'
import { RetainedEntries } from './retained-entries.ts'

/** One of the parts of the pipeline, whatever drives it. */
export interface Part {
  /** Does what there is to do, up to a few milliseconds of it. False: there was nothing. */
  step(): boolean
  /** The look that belongs before going to sleep. */
  hasWork(): boolean
  /** How long it may sleep at most. */
  sleepMs(): number
  /** True: it has ended. */
  readonly isOver: boolean
}

/** The same on all members. */
export type ElectionTiming = {
  /** Between two heartbeats of the leader, default 100. */
  readonly heartbeatMs: number
  /** Without a heartbeat before an election, default 1000; at least five heartbeats. */
  readonly electionMs: number
}

const usualTiming: ElectionTiming = { heartbeatMs: 100, electionMs: 1000 }

export type ConsensusPartOptions = {
  readonly memory: PipelineMemory
  /** Marks this process's proposals: another number than in any earlier life of the member. */
  readonly origin: number
  readonly wakes: { readonly store: Wake; readonly log: Wake }
  readonly peers: Peers
  /** The data of entry 1, for a log that is new. Null: this member joins a cluster. */
  readonly founding: Uint8Array | null
  /** For election timeouts. */
  readonly random: Random
  /** Milliseconds that only grow. */
  readonly monotonicMs: () => number
  readonly timing?: ElectionTiming | undefined
  /** Entries in memory for members that are a little late; default 5,000 to 10,000. */
  readonly recentMax?: number | undefined
}

const proposalsPerStep = 1024
/** What may wait for the store. As long as there is more, entries of others count as lost: they come again. */
const storeBehindBytesMax = 64 * 1024 * 1024
/** How long a leader that ends waits for another one. */
const handOverMs = 1000
/** Proposals that were passed to a leader are passed again if in so many ticks none was committed. */
const ticksPerLook = 10
/** Proposals that were passed to the leader and are not committed; the others wait. */
const underWayBytesMax = 8 * 1024 * 1024
/** Own proposals that a leader hands to its disk at once. Votes and the entries of others wait behind them. */
const unflushedBytesMax = 4 * 1024 * 1024
/** Proposals in one message to the leader. */
const passedAtOnceMax = 256
/** The commit in the hard state is a hint for the next start. It is written once for so many entries. */
const entriesPerCommitHint = 1000

/** What a new member may lack when it gets its vote. */
const entriesBehindMax = 1000
/** After so many ticks without an answer a part of a snapshot is asked for again. */
const ticksPerFetch = 20

/** So long a member may take to begin with a snapshot, and to go on behind it. Then it is asked what it has. */
const ticksPerAnswer = 10

/** Nobody needs the entries of a member that is alone, and the garbage collector copies all that are kept. */
const recentAloneMax = 256

const findingsEveryMs = 1000
/** An election that takes fewer timeouts is no problem. */
const timeoutsPerElection = 3
/** A write that takes longer hangs. */
const hangsMs = 2000

/** A snapshot that this member needs: the message that named it, and the part that it waits for. */
type Fetching = { readonly message: InstallSnapshot; readonly number: number; readonly sinceTick: number }

/** A `Ready` whose writes are not durable yet. */
type Write = {
  readonly number: number
  /** What the log's count of records is when they are. */
  readonly recordCount: number
  readonly tick: number
  readonly appendedBytes: number
  readonly sendAfterSync: readonly Message[]
}

/** The part, before anything has come in. */
export function createConsensusPart(options: ConsensusPartOptions): Part {
  const { memory, origin, wakes, peers, founding, random, monotonicMs, recentMax = recentEntriesMax } = options
  const { heartbeatMs: tickMs, electionMs } = options.timing ?? usualTiming
  const proposals = new MessageReceiver(new RingReader(memory.proposals, wakes.store))
  const recovered = new MessageReceiver(new RingReader(memory.recovered, wakes.log))
  const appends = new RingWriter(memory.appends, wakes.log)
  const committed = new RingWriter(memory.committed, wakes.store)
  const forLog = new Outbox(appends)
  const forStore = new Outbox(committed)
  const figures = new Int32Array(memory.figures)
  const blocks = new Blocks()

  let past: RecoveredLog | undefined
  let raft: Raft | undefined
  let role: Role | undefined
  const own = new PendingProposals()
  const taken = new ProposalDeduplicator()
  const recent = new RecentEntries(recentMax)
  const kept = new RetainedEntries()
  const writes: Write[] = []
  /** Records for the log since the start, modulo 2^32. */
  let recordCount = 0
  /** Of own proposals since the start: what this member has appended as a leader, and how much of it is durable. */
  let appendedBytes = 0
  let flushedBytes = 0
  let latest: HardState = { term: 0, votedFor: undefined, commit: 0 }
  /** What the log has of it. */
  let written = latest
  /** The latest term of which an entry is committed: what was passed on in earlier ones is settled. */
  let settledTerm = 0
  let appliedIndex = 0
  /** Of the leader's snapshot that replaced the log last: older ones of this member count no more. */
  let installedIndex = 0
  /** The read that finds out how far the log was when this member started; then the entry up to which it was. */
  let startRead: number | undefined
  let startIndex: number | undefined
  let isCaughtUp = false
  /** The leader's message whose snapshot is being fetched. */
  let fetching: Fetching | undefined
  /** Members that need a snapshot, and the tick at which this leader believes no longer that they fetch it. */
  const fetchersUntil = new Map<MemberId, number>()
  let nextTickMs = 0
  let ticks = 0
  const elections = new QuickElections()
  let heartbeats = new HeartbeatMetrics(electionMs)
  let ticksWithoutLeader = 0
  let nextFindingsMs = 0
  /** Of the whole member, as the store's thread has told them. */
  let problems: readonly string[] = []
  /** The oldest own proposal at the last look. */
  let oldestBefore = 0
  let others: readonly MemberId[] = []
  /** All that are members, or were removed. */
  const usedIds = new Set<MemberId>()
  /** No other member: nobody to hear from, and no time that matters. */
  let isAlone = false
  /** The entry that gives a new member its vote. */
  let promotedAt = 0
  let isClosing = false
  /** When the log is closed, whoever leads then. */
  let closeAtMs: number | undefined
  let isLogClosed = false

  const tellStore = (kind: number, message: Uint8Array): void => forStore.push({ what: 'message', kind, message })
  const tellLog = (outgoing: Outgoing): void => {
    recordCount = (recordCount + 1) | 0
    forLog.push(outgoing)
  }

  // The past

  const recover = (): boolean => {
    let worked = false
    // As long as it passes on at once: the log is read no faster than the store applies it.
    while (forStore.isEmpty && recovered.next()) {
      worked = true
      takeRecovered()
      forStore.flush()
    }
    // Passed on means copied, unless it still waits.
    if (forStore.isEmpty) recovered.reader.release(recovered.reader.position)
    return worked
  }

  const takeRecovered = (): void => {
    const { view, offset, kind } = recovered
    switch (kind) {
      case recordKind.opened:
        past = new RecoveredLog(decodeText<Opened>(recovered.content()), recentMax)
        tellStore(kind, recovered.content())
        return
      case recordKind.entry: {
        const entryKind = nameOfKind(view.getFloat64(offset + 16, true))
        const entry = {
          index: view.getFloat64(offset, true),
          term: view.getFloat64(offset + 8, true),
          data: blocks.copy(recovered.content(entryHeadBytes)),
        }
        // What this program does not know, it must not vote on. The store says so.
        if (entryKind === undefined || past?.add({ ...entry, kind: entryKind })) tellStore(kind, recovered.content())
        return
      }
      case recordKind.recovered:
        if (past?.isEmpty && founding !== null) found(past, founding)
        // The store answers with who belongs to the cluster.
        tellStore(kind, nothing)
        return
      default:
        assert(kind === recordKind.close, `a record of kind ${kind} from the log`)
        isLogClosed = true
        tellStore(kind, nothing)
    }
  }

  const found = (empty: RecoveredLog, data: Uint8Array): void => {
    // It was to join a cluster, and ended before it got anything: its settings of today do not know that.
    if (!foundingConfiguration(data, empty.self).voters.includes(empty.self)) return
    const entry: Entry = { index: 1, term: 1, kind: 'empty', data }
    empty.add(entry)
    tellLog({ what: 'entry', entry })
    forStore.push({ what: 'entry', entry })
  }

  const begin = (from: RecoveredLog): boolean => {
    if (!proposals.next()) return false
    assert(proposals.kind === recordKind.members, 'nothing is proposed before the store has read everything')
    const news = decodeText<MembershipView>(proposals.content())
    proposals.reader.release(proposals.reader.position)
    const start = from.start(news.configuration)
    raft = new Raft({ id: from.self, random, electionTicks: Math.ceil(electionMs / tickMs), ...start })
    past = undefined
    settledTerm = start.snapshot?.term ?? 0
    appliedIndex = start.snapshot?.index ?? 0
    nextTickMs = monotonicMs() + tickMs
    know(raft, news)
    lookAtMembers(raft)
    // Nobody else could lead.
    if (isAlone) raft.campaign()
    return true
  }

  const statusOf = (current: Raft) => (): MemberStatus => {
    const { role, commit, lastIndex, configuration } = current.status
    return { leader: role.leader, term: role.term, commit, lastIndex, voters: configuration.voters, problems }
  }

  const know = (current: Raft, news: MembershipView): void => {
    for (const member of news.removed) usedIds.add(member)
    peers.know(news, statusOf(current))
  }

  const lookAtMembers = (current: Raft): void => {
    const { configuration } = current.status
    for (const member of membersOf(configuration)) usedIds.add(member)
    others = membersOf(configuration).filter((member) => member !== current.id)
    isAlone = configuration.voters.includes(current.id) && others.length === 0
    recent.countMax = isAlone ? Math.min(recentMax, recentAloneMax) : recentMax
    // Alone, no tick would come to do it.
    for (const member of fetchersUntil.keys()) if (!others.includes(member)) fetchersUntil.delete(member)
  }

  // The present

  const tick = (current: Raft): boolean => {
    if (isAlone && current.role.kind === 'leader') return false
    const nowMs = monotonicMs()
    if (nowMs < nextTickMs) return false
    const farewell = elections.tick(current)
    if (farewell !== undefined) peers.send(farewell)
    ticksWithoutLeader = current.role.leader === undefined ? ticksWithoutLeader + 1 : 0
    // A thread that was late does not catch up: its election timeout would be over at once.
    nextTickMs = Math.max(nextTickMs + tickMs, nowMs)
    ticks += 1
    if (ticks % ticksPerLook === 0) {
      const isStuck = own.count > 0 && own.oldest === oldestBefore
      if (isStuck && current.role.kind !== 'leader') own.passAgain()
      oldestBefore = own.oldest
    }
    fetchAgain(current)
    giveUpSending(current)
    promote(current)
    if (nowMs >= nextFindingsMs) tellFindings(current)
    return true
  }

  const tellFindings = (current: Raft): void => {
    nextFindingsMs = monotonicMs() + findingsEveryMs
    if (role?.kind === 'leader') tellStore(recordKind.followers, encodeText(heartbeats.all))
    const found = { ...peers.problems?.() }
    const { configuration, lastIndex } = current.status
    const voters = configuration.voters.length
    if (current.role.leader === undefined && ticksWithoutLeader * tickMs > timeoutsPerElection * electionMs) {
      const needed = voters === 0 ? 'most' : `${Math.floor(voters / 2) + 1} of ${voters}`
      found['leader'] = `no leader: writes wait until this member reaches one; an election needs ${needed} members`
    }
    if ((ticks - (writes[0]?.tick ?? ticks)) * tickMs > hangsMs)
      found['disk'] = 'the disk hangs: this member cannot lead or answer writes until its log is flushed'
    if (fetching !== undefined)
      found['behind'] =
        `this member fetches a snapshot: it is at least ${Math.max(1, fetching.message.snapshot.index - lastIndex)} entries behind`
    for (const member of fetchersUntil.keys())
      found[`behind ${member}`] = `member ${member} is far behind: it gets a snapshot`
    if (Object.keys(found).length > 0) tellStore(recordKind.findings, encodeText(found))
  }

  /** Gives a new member its vote as soon as it has nearly everything: from then on the others may depend on it. */
  const promote = (current: Raft): void => {
    // The core leaves an empty entry for each change that comes too early.
    if (current.role.kind !== 'leader' || promotedAt > appliedIndex) return
    const { configuration, commit, peers: progress } = current.status
    if (configuration.learners.length === 0) return
    const ready = progress.find(
      ({ member, match, state, isActive }) =>
        configuration.learners.includes(member) &&
        isActive &&
        state === 'replicate' &&
        match + entriesBehindMax >= commit,
    )
    if (ready === undefined) return
    const proposal = current.proposeChange({ changes: [{ kind: 'add-voter', member: ready.member }] })
    if (proposal.kind === 'appended') promotedAt = proposal.index
  }

  const takeMessages = (current: Raft): boolean => {
    let message = peers.take()
    if (message === undefined) return false
    for (; message !== undefined; message = peers.take()) takeMessage(current, message)
    return true
  }

  const takeMessage = (current: Raft, message: PeerMessage): void => {
    switch (message.type) {
      case 'proposals': {
        const { kind, term } = current.role
        if (kind !== 'leader' || term !== message.term || isStoreBehind()) return
        taken.take(message, (data) => current.propose(data).kind === 'appended')
        return
      }
      case 'append-entries':
        if (message.entries.length === 0 || !isStoreBehind()) current.step(message)
        return
      case 'install-snapshot': {
        // The message only names it. While parts come in it is a copy; later, the leader knows nothing of the fetch any more.
        const isFetching = fetching !== undefined && ticks - fetching.sinceTick < ticksPerAnswer
        if (isFetching || message.term < current.role.term) return
        fetch(message)
        tellFindings(current)
        return
      }
      case 'forward-proposal':
        if (message.kind !== 'configuration' || !isMade(current, decodeChange(message.data))) current.step(message)
        return
      case 'alive':
        if (message.hash && others.includes(message.from))
          tellStore(recordKind.hash, encodeText([message.from, message.hash]))
        return
      case 'request-vote':
        elections.noteRival(current, message)
        current.step(message)
        return
      case 'excluded':
        tellStore(recordKind.excluded, encodeText(message.why))
        return
      case 'clock-request':
        tellStore(recordKind.clockRequest, encodeText([message.from, message]))
        return
      case 'clock':
        if (timeSources(current).includes(message.from))
          tellStore(recordKind.clock, encodeText([message.from, message]))
        return
      case 'snapshot-request': {
        if (!others.includes(message.from)) return
        const request = { member: message.from, number: message.number, atLeast: current.status.firstIndex - 1 }
        awaitFetcher(message.from, 2 * ticksPerFetch)
        tellStore(recordKind.snapshotRequest, encodeText(request))
        return
      }
      case 'snapshot-part': {
        const { type, from, to, ...part } = message
        if (fetching?.message.from === from)
          tellStore(recordKind.snapshotPart, encodeSnapshotPart({ ...part, member: from }))
        return
      }
      case 'heartbeat':
        // It names what is committed of the entries that this member has acknowledged.
        if (message.commit > current.status.lastIndex) tellStore(recordKind.excluded, encodeText('lost-log'))
        else current.step(message)
        return
      case 'heartbeat-reply':
        kept.noteHeard(message.from, ticks)
        if (message.term === role?.term) heartbeats.noteAnswer(message.from, message.round, monotonicMs())
        current.step(message)
        return
      default:
        current.step(message)
    }
  }

  /** An addition that comes twice would take the vote from a member, or bring a removed one back. */
  const isMade = (current: Raft, change: ConfigurationChange): boolean => {
    const asked = ticketedChangeOf(change)?.change
    if (asked === undefined || !usedIds.has(asked.id)) return false
    return (
      asked.kind === 'add' || (asked.kind === 'remove' && !membersOf(current.status.configuration).includes(asked.id))
    )
  }

  /** The leader; or, for a leader that has just started, anybody who was there before. */
  const timeSources = ({ role: { kind, leader } }: Raft): readonly MemberId[] =>
    kind === 'leader' ? others : leader === undefined ? [] : [leader]

  const isStoreBehind = (): boolean => forStore.waitingBytes > storeBehindBytesMax

  // Snapshots between members: the stores send and take the parts, this part brings them across.

  const fetch = (message: InstallSnapshot): void => {
    fetching = { message, number: 0, sinceTick: ticks }
    askForPart()
  }

  const askForPart = (): void => {
    if (fetching === undefined) return
    const { message, number } = fetching
    const { from: to, to: from } = message
    peers.send({ type: 'snapshot-request', from, to, member: from, number, atLeast: 0 })
  }

  const fetchAgain = (current: Raft): void => {
    if (fetching === undefined || (ticks - fetching.sinceTick) % ticksPerFetch !== ticksPerFetch - 1) return
    const { message, number, sinceTick } = fetching
    // The leader may need long to make the snapshot. Later, it may have lost it: then it sends its message again.
    const isLost = number > 0 && ticks - sinceTick > 10 * ticksPerFetch
    if (isLost || message.term !== current.role.term) fetching = undefined
    else askForPart()
  }

  const awaitFetcher = (member: MemberId, forTicks: number): void => {
    fetchersUntil.set(member, ticks + forTicks)
    kept.keepFor(member, ticks)
  }

  /** A member that needs a snapshot and asks for none has died, or is done. */
  const giveUpSending = (current: Raft): void => {
    for (const [member, untilTick] of fetchersUntil) {
      if (ticks < untilTick) continue
      fetchersUntil.delete(member)
      current.snapshotEnded(member)
    }
  }

  const takeFromStore = (current: Raft, kind: number): void => {
    switch (kind) {
      case recordKind.change: {
        const change = decodeText<ConfigurationChange>(proposals.content())
        if (!isMade(current, change)) current.proposeChange(change)
        return
      }
      case recordKind.report: {
        const report = decodeText<HealthReport>(proposals.content())
        problems = report.problems
        for (const to of others) peers.send({ type: 'alive', from: current.id, to, hash: report.hash })
        // It does not tick.
        if (isAlone) tellFindings(current)
        return
      }
      case recordKind.clockRequest: {
        const question = decodeText<ClockRequest>(proposals.content())
        for (const to of timeSources(current)) peers.send({ type: 'clock-request', from: current.id, to, ...question })
        return
      }
      case recordKind.clock: {
        const [to, answer] = decodeText<[MemberId, ClockResponse]>(proposals.content())
        peers.send({ type: 'clock', from: current.id, to, ...answer })
        return
      }
      case recordKind.snapshotRequest:
        if (fetching === undefined) return
        fetching = { ...fetching, number: decodeText<SnapshotRequest>(proposals.content()).number, sinceTick: ticks }
        askForPart()
        return
      case recordKind.snapshotPart: {
        const part = decodeSnapshotPart(proposals.content())
        if (part.isLast) awaitFetcher(part.member, ticksPerAnswer)
        peers.send({ type: 'snapshot-part', from: current.id, to: part.member, ...part })
        return
      }
      case recordKind.snapshotStored: {
        const snapshot = { ...decodeText<StoredSnapshot>(proposals.content()), data: nothing }
        if (fetching !== undefined) current.step({ ...fetching.message, snapshot })
        fetching = undefined
        return
      }
      default:
        assert(kind === recordKind.members, `a record of kind ${kind} from the store`)
        know(current, decodeText<MembershipView>(proposals.content()))
        // After the next start, this member must know from the beginning who belongs to the cluster and has taken part.
        writeHardState()
    }
  }

  const takeDurable = (current: Raft): boolean => {
    const count = Atomics.load(figures, controlWord.durableCount)
    let last: Write | undefined
    for (let write = writes[0]; write !== undefined && ((count - write.recordCount) | 0) >= 0; write = writes[0]) {
      last = write
      flushedBytes = write.appendedBytes
      writes.shift()
      for (const message of write.sendAfterSync) peers.send(message)
    }
    if (last !== undefined) current.persisted(last.number)
    return last !== undefined
  }

  const takeProposals = (current: Raft): boolean => {
    let count = 0
    while (count < proposalsPerStep && hasRoomForProposals() && proposals.next()) {
      count += 1
      const { kind } = proposals
      if (kind === recordKind.proposal) {
        own.add(blocks.copy(proposals.content()))
        continue
      }
      if (kind !== recordKind.release && kind !== recordKind.close) {
        takeFromStore(current, kind)
        continue
      }
      // In its place in the order: after the entries before it.
      passOn(current)
      takeReadys(current)
      if (kind === recordKind.close) handOver(current)
      else if (decodeText<Release>(proposals.content()).snapshot.index >= installedIndex)
        tellLog({ what: 'message', kind, message: proposals.content().slice() })
    }
    // All of it is copied.
    proposals.reader.release(proposals.reader.position)
    return count > 0
  }

  /** This member ends. If it leads, another one shall take over at once, and not after an election timeout. */
  const handOver = (current: Raft): void => {
    isClosing = true
    closeAtMs = monotonicMs() + handOverMs
    const heir = pickTransferee(current)
    if (heir === undefined) closeAtMs = 0
    else current.transferLeadership(heir)
  }

  const close = (current: Raft): boolean => {
    if (closeAtMs === undefined) return false
    if (current.role.kind === 'leader' && monotonicMs() < closeAtMs) return false
    closeAtMs = undefined
    tellLog({ what: 'message', kind: recordKind.close, message: nothing })
    return true
  }

  /** Brings own proposals to the leader, which may be this member. */
  const passOn = (current: Raft): void => {
    if (own.next === undefined) return
    const { leader, kind, term } = current.role
    // Before the first entry of a term is committed, nobody knows what is left of the earlier ones.
    if (leader === undefined || term !== settledTerm) return
    if (kind === 'leader') {
      for (let data = own.next; data !== undefined; data = own.next) {
        if (!isAlone && appendedBytes - flushedBytes >= unflushedBytesMax) return
        if (current.propose(data).kind !== 'appended') return
        appendedBytes += data.length
        own.passed()
      }
      return
    }
    const nextOfFew = (): Uint8Array | undefined => (own.underWayBytes < underWayBytesMax ? own.next : undefined)
    while (nextOfFew() !== undefined) {
      const { oldest, unpassed: first } = own
      const data: Uint8Array[] = []
      for (let next = nextOfFew(); next !== undefined && data.length < passedAtOnceMax; next = nextOfFew()) {
        data.push(next)
        own.passed()
      }
      peers.send({ type: 'proposals', from: current.id, to: leader, term, origin, oldest, first, data })
    }
  }

  const takeReadys = (current: Raft): boolean => {
    let ready = current.ready()
    if (ready === undefined) return false
    for (; ready !== undefined; ready = current.ready()) doReady(current, ready)
    return true
  }

  const doReady = (current: Raft, ready: Ready): void => {
    if (ready.role !== role) {
      role = ready.role
      heartbeats = new HeartbeatMetrics(electionMs)
      tellStore(recordKind.role, encodeText(role))
    }
    for (const message of ready.sendNow) {
      if (message.type === 'heartbeat') heartbeats.noteSent(message.to, message.round, monotonicMs())
      if (message.type === 'install-snapshot') awaitFetcher(message.to, ticksPerAnswer)
      peers.send(message)
    }
    const countBefore = recordCount
    persist(ready)
    if (ready.persist.snapshot !== undefined) lookAtMembers(current)
    if (writes.length > 0 || recordCount !== countBefore) {
      writes.push({ number: ready.number, recordCount, tick: ticks, appendedBytes, sendAfterSync: ready.sendAfterSync })
    } else {
      // Nothing to wait for, as after most commits.
      for (const message of ready.sendAfterSync) peers.send(message)
      current.persisted(ready.number)
    }
    if (ready.committed.length > 0) passCommitted(current, ready.committed)
    for (const read of ready.reads) {
      if (read.read !== startRead) continue
      startRead = undefined
      if (read.kind === 'confirmed') startIndex = read.index
    }
  }

  const persist = ({ persist: { snapshot, entries, hardState } }: Ready): void => {
    if (snapshot !== undefined) install(snapshot)
    for (const entry of entries) tellLog({ what: 'entry', entry })
    if (hardState === undefined) return
    latest = hardState
    const isPromise = hardState.term !== written.term || hardState.votedFor !== written.votedFor
    if (isPromise || hardState.commit - written.commit >= entriesPerCommitHint) writeHardState()
  }

  const writeHardState = (): void => {
    if (written === latest) return
    written = latest
    tellLog({ what: 'message', kind: recordKind.hardState, message: encodeText(latest) })
  }

  /** The store has the file already; from now on the log goes on behind it. */
  const install = ({ index, term }: Snapshot): void => {
    const position = { index, term }
    const release: Release = { snapshot: position, keepAfterIndex: index }
    tellLog({ what: 'message', kind: recordKind.release, message: encodeText(release) })
    // Own proposals may be in it, or not. Nobody can say.
    const latest = own.forget()
    const install: Install = { ...position, settled: latest && numberOf(latest) }
    tellStore(recordKind.install, encodeText(install))
    appliedIndex = index
    installedIndex = index
    settledTerm = term
  }

  /** The store serves no client before it has all that was committed when this member started. */
  const catchUp = (current: Raft): void => {
    if (isCaughtUp) return
    if (startIndex !== undefined) {
      if (appliedIndex < startIndex) return
      isCaughtUp = true
      tellStore(recordKind.caughtUp, encodeText(electionMs))
    } else if (startRead === undefined && current.role.leader !== undefined) startRead = current.readIndex()
  }

  /** Own commands in a row become one run of numbers; everything else goes as it is. */
  const passCommitted = (current: Raft, entries: readonly Entry[]): void => {
    let run: OwnRun | undefined
    let forgotten: number | undefined
    for (const entry of entries) {
      const { index, term, kind, data } = entry
      forgotten = recent.add(index, data.length) ?? forgotten
      kept.noteApplied(data.length)
      if (term > settledTerm) {
        settledTerm = term
        own.passAgain()
      }
      if (kind !== 'command' || !own.settle(data)) {
        run = undefined
        forStore.push({ what: 'entry', entry })
        continue
      }
      const number = numberOf(data)
      if (run !== undefined && term === run.term && number === (run.firstNumber + run.count) >>> 0) {
        run.count += 1
        continue
      }
      run = { firstIndex: index, term, firstNumber: number, count: 1 }
      forStore.push({ what: 'run', run })
    }
    appliedIndex = entries[entries.length - 1]?.index ?? 0
    current.applied(appliedIndex)
    if (entries.some(({ kind }) => kind === 'configuration')) {
      lookAtMembers(current)
      // After the next start, those who vote now must elect a leader, not those who voted before.
      writeHardState()
    }
    if (forgotten !== undefined) forgotten = kept.release(forgotten, current.status.peers, ticks)
    if (forgotten !== undefined) current.compact(current.snapshotAt(appliedIndex, nothing), forgotten)
  }

  // However many wait: the parts of a snapshot come behind them in the ring, and may be what they wait for.
  const hasRoomForProposals = (): boolean => !isClosing && forLog.isEmpty

  /** Whether writes have become durable. */
  const hasDurable = (): boolean => {
    const [oldest] = writes
    return oldest !== undefined && ((Atomics.load(figures, controlWord.durableCount) - oldest.recordCount) | 0) >= 0
  }

  return {
    step: () => {
      let worked = recover()
      if (past !== undefined) worked = begin(past) || worked
      if (raft !== undefined) {
        worked = tick(raft) || worked
        worked = takeMessages(raft) || worked
        worked = takeDurable(raft) || worked
        worked = takeProposals(raft) || worked
        passOn(raft)
        catchUp(raft)
        worked = takeReadys(raft) || worked
        worked = close(raft) || worked
      }
      worked = forLog.flush() || worked
      return forStore.flush() || worked
    },
    // What cannot be passed on is no work until there is room again.
    hasWork: () =>
      Atomics.load(figures, controlWord.stop) === 1 ||
      appends.hasRoomAgain() ||
      committed.hasRoomAgain() ||
      peers.hasMessage() ||
      (forStore.isEmpty && recovered.reader.hasNext()) ||
      (hasRoomForProposals() && proposals.reader.hasNext()) ||
      hasDurable(),
    sleepMs: () => {
      if (raft === undefined || (isAlone && raft.role.kind === 'leader')) return Number.POSITIVE_INFINITY
      return Math.max(0, nextTickMs - monotonicMs())
    },
    get isOver() {
      return (isLogClosed && forStore.isEmpty) || Atomics.load(figures, controlWord.stop) === 1
    },
  }
}

const nothing = new Uint8Array(0)

/** The number of a proposal (docs/formats/entry.md). */
const numberOf = (data: Uint8Array): number =>
  ((data[4] ?? 0) | ((data[5] ?? 0) << 8) | ((data[6] ?? 0) << 16) | ((data[7] ?? 0) << 24)) >>> 0
