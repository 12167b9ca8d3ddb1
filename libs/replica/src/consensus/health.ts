/** Finds the problems that only the consensus thread can see, and reports them to the apply thread once a second. */
import type { MemberId } from '@cluster/raft'
import { membersOf } from '@cluster/raft/internal'
import type { MemberStall, PeerProblem, ProblemsByTopic } from '../problems.ts'
import type { NetworkMetrics } from '../replica.ts'
import type { MemberStatus } from '../transport/peers.ts'
import type { ConsensusThreadDeps } from './context.ts'
import { HeartbeatMetrics } from './heartbeat-metrics.ts'
import type { ElectionTiming } from './timing.ts'

/** The state of the transport, the log writer and snapshot transfers, from which health problems are derived. */
export type ConsensusHealthInputs = {
  /** A function, because the other inputs are read at every tick, and this one is costly. */
  readonly findPeerProblems: () => ProblemsByTopic
  readonly readTraffic: () => NetworkMetrics['peers']
  /** Whether the last attempt to connect to the leader has failed. */
  readonly isLeaderUnreachable: boolean
  /** The tick at which the oldest write that is not durable yet was queued. */
  readonly oldestWriteTick: number | undefined
  /** The index of the snapshot that this member is fetching. */
  readonly fetchingIndex: number | undefined
  readonly snapshotRecipients: readonly MemberId[]
}

const reportEveryMs = 1000
/** An election is reported as a problem only after this many election timeouts. */
const electionTimeoutsMax = 3
/** A flush that takes longer is reported as a hanging disk. */
const flushMsMax = 2000
/** Each member sends to every other one once a second. After this long without a message it counts as down. */
const silenceMsMax = 5000
/** A member that cannot acknowledge entries for this long no longer counts towards the quorum. Elections are shorter. */
const stallMsMax = 5000

/** Finding the last entry that a follower shares takes a few round trips. */
const probeMsMax = 10_000
const keepDirectory = 'Keep its data directory if you replace the member'

export class ConsensusHealth {
  readonly #context: ConsensusThreadDeps
  readonly #timing: ElectionTiming
  readonly #inspect: () => ConsensusHealthInputs
  #heartbeats: HeartbeatMetrics
  #ticksWithoutLeader = 0
  /** Also counts while the leader's messages arrive, and the answers cannot be sent. */
  #ticksOutOfReach = 0
  #stall: MemberStall | undefined
  #hasHadLeader = false
  /** For each other member, the tick of its latest message; if it has sent none, the tick at which tracking began. */
  readonly #heardTicks = new Map<MemberId, number>()
  #silent: readonly MemberId[] = []
  #probedSinceTicks = new Map<MemberId, number>()
  #nextReportMs = 0
  /** All problems of this member, as last reported by the apply thread. The peer port shows them. */
  problems: readonly string[] = []
  peerProblems: readonly PeerProblem[] = []

  constructor(context: ConsensusThreadDeps, timing: ElectionTiming, inspect: () => ConsensusHealthInputs) {
    this.#context = context
    this.#timing = timing
    this.#inspect = inspect
    this.#heartbeats = new HeartbeatMetrics(timing.electionMs)
  }

  /** The heartbeat statistics of each follower since this member last changed its Raft role. */
  get heartbeats(): HeartbeatMetrics {
    return this.#heartbeats
  }

  /** Whether this member has been without a leader for longer than an election normally takes. */
  get #isLeaderless(): boolean {
    const { heartbeatMs, electionMs } = this.#timing
    const isOverdue = this.#ticksWithoutLeader * heartbeatMs > electionTimeoutsMax * electionMs
    return isOverdue && this.#context.raft.role.leader === undefined
  }

  /** Whether this member has a leader, or had one until an election began that may still be in progress. */
  get isInWorkingCluster(): boolean {
    return this.#hasHadLeader && !this.#isLeaderless
  }

  get status(): MemberStatus {
    const { role, commit, applied, lastIndex, configuration } = this.#context.raft.status
    const { problems, peerProblems } = this
    return {
      leader: role.leader,
      term: role.term,
      commit,
      applied,
      lastIndex,
      voters: configuration.voters,
      problems,
      peerProblems,
      stall: this.#stall,
    }
  }

  noteHeard(member: MemberId): void {
    if (this.#heardTicks.has(member)) this.#heardTicks.set(member, this.#context.ticks())
    if (this.#silent.includes(member)) this.#reportSilent(this.#inspect().findPeerProblems())
  }

  noteRoleChange(): void {
    this.#hasHadLeader ||= this.#context.raft.role.leader !== undefined
    this.#heartbeats = new HeartbeatMetrics(this.#timing.electionMs)
  }

  tick(): void {
    const { raft, monotonicMs } = this.#context
    this.#ticksWithoutLeader = raft.role.leader === undefined ? this.#ticksWithoutLeader + 1 : 0
    this.#ticksOutOfReach += 1
    this.#updateStall()
    if (monotonicMs() >= this.#nextReportMs) this.report()
  }

  /** Unlike a problem, a stall ends at once, because changes of membership depend on it. */
  #updateStall(): void {
    const { raft, notify, ticks } = this.#context
    const { heartbeatMs, electionMs } = this.#timing
    const { oldestWriteTick = ticks(), isLeaderUnreachable } = this.#inspect()
    if (raft.role.leader !== undefined && !isLeaderUnreachable) this.#ticksOutOfReach = 0
    const isLogStalled = (ticks() - oldestWriteTick) * heartbeatMs > stallMsMax
    const isOutOfReach = this.#ticksOutOfReach * heartbeatMs > Math.max(stallMsMax, electionTimeoutsMax * electionMs)
    const stall = isLogStalled ? 'log' : isOutOfReach ? 'no-leader' : undefined
    if (stall !== this.#stall) notify({ type: 'stall', stall })
    this.#stall = stall
  }

  report(): void {
    const { raft, notify, notifyQuietly, monotonicMs } = this.#context
    this.#nextReportMs = monotonicMs() + reportEveryMs
    if (raft.role.kind === 'leader') notifyQuietly({ type: 'followers', followers: this.#heartbeats.all })
    const peers = this.#inspect().readTraffic()
    if (Object.keys(peers).length > 0)
      notifyQuietly({ type: 'network', network: { commitIndex: raft.status.commit, peers } })
    const peerFindings = this.#inspect().findPeerProblems()
    const findings = this.#findings(peerFindings)
    if (Object.keys(findings).length > 0) notify({ type: 'findings', findings })
    this.#reportSilent(peerFindings)
    // A member that has become the only one no longer ticks.
    this.#updateStall()
  }

  #reportSilent(peerFindings: ProblemsByTopic): void {
    const { raft, notify, ticks } = this.#context
    const others = membersOf(raft.status.configuration).filter((member) => member !== raft.id)
    for (const member of others) if (!this.#heardTicks.has(member)) this.#heardTicks.set(member, ticks())
    // A peer with a failed connection counts as down at once, so that a removal right after its death cannot cost the
    // quorum.
    const silent = others.filter(
      (member) =>
        `member ${member}` in peerFindings ||
        (ticks() - (this.#heardTicks.get(member) ?? 0)) * this.#timing.heartbeatMs > silenceMsMax,
    )
    if (silent.join() !== this.#silent.join()) notify({ type: 'silent-members', members: silent })
    this.#silent = silent
  }

  /** The followers that answer, and have matched no entry of this leader for a long time. */
  #findStuckFollowers(): readonly MemberId[] {
    const now = this.#context.ticks()
    const isHeard = (member: MemberId): boolean => !this.#silent.includes(member)
    const probed = this.#context.raft.status.peers.filter(({ member, state }) => state === 'probe' && isHeard(member))
    this.#probedSinceTicks = new Map(probed.map(({ member }) => [member, this.#probedSinceTicks.get(member) ?? now]))
    return [...this.#probedSinceTicks].flatMap(([member, since]) =>
      (now - since) * this.#timing.heartbeatMs > probeMsMax ? member : [],
    )
  }

  #findings(peerFindings: ProblemsByTopic): ProblemsByTopic {
    const { raft, ticks } = this.#context
    const { oldestWriteTick = ticks(), fetchingIndex, snapshotRecipients } = this.#inspect()
    const { configuration, lastIndex, divergedIndex } = raft.status
    const found = { ...peerFindings }
    if (divergedIndex !== undefined)
      found['diverged'] =
        `the history of this member differs from the leader's at entry ${divergedIndex}: acknowledged writes exist only here. ${keepDirectory}`
    for (const member of this.#findStuckFollowers())
      found[`stuck ${member}`] =
        `member ${member} answers, but takes no entries: its history may differ, so read its log. ${keepDirectory}`
    if (this.#isLeaderless) {
      const voters = configuration.voters.length
      const needed = voters === 0 ? 'most' : `${Math.floor(voters / 2) + 1} of ${voters}`
      found['leader'] = `no leader: writes wait until this member reaches one; an election needs ${needed} members`
    }
    if ((ticks() - oldestWriteTick) * this.#timing.heartbeatMs > flushMsMax)
      found['disk'] = 'the disk hangs: this member cannot lead or answer writes until its log is flushed'
    if (fetchingIndex !== undefined) {
      const lag = Math.max(1, fetchingIndex - lastIndex)
      found['behind'] = `this member fetches a snapshot: it is at least ${lag} entries behind`
    }
    for (const member of snapshotRecipients)
      found[`behind ${member}`] = `member ${member} is far behind: it gets a snapshot`
    return found
  }
}
