/** A `Raft` that checks its own transitions after every input, and reports to the cluster's `RaftInvariantChecker`. */
import {
  type Configuration,
  type MemberId,
  type Message,
  Raft,
  type RaftOptions,
  type RaftStatus,
  type Ready,
} from '@cluster/raft'
import { hasMajority, type RaftInvariantChecker } from './checker.ts'
import { LeaderQuorumChecker } from './leader-evidence.ts'
import { violated } from './violation.ts'

export type RaftObserver = {
  readonly checker: RaftInvariantChecker
  /** Records that the simulation has exercised a named rare scenario, for coverage checks. */
  readonly reach: (situation: string) => void
  readonly onElected: (raft: Raft) => void
  readonly onReady?: (ready: Ready) => void
}

type VoteRequest = Extract<Message, { type: 'request-vote' | 'request-pre-vote' }>

export class InvariantCheckedRaft extends Raft {
  readonly #observer: RaftObserver
  readonly #checker: RaftInvariantChecker
  readonly #electionTicks: number
  readonly #hasCheckQuorum: boolean
  /** The status after the previous input. */
  #last: RaftStatus
  /** The follower responses that this member received in its latest term as leader, to check its decisions against. */
  #evidence: LeaderQuorumChecker | undefined
  /** The members that have granted their vote in the current term. */
  readonly #granted = new Set<MemberId>()
  /** The highest index that this member has acknowledged in the current term. */
  #acknowledged = 0
  #ticksSinceLeader = 0
  /** The pending ReadIndex requests, each with the commit index at its start and, on a leader, the responses so far. */
  readonly #reads = new Map<
    number,
    { readonly committedIndex: number; readonly evidence: LeaderQuorumChecker | undefined }
  >()
  /** The index that must be applied before the next membership change: the previous one, or the start of the term. */
  #changeAfter = 0
  #lastEntryTerm = 0
  #handedOut: number
  /** The member's actual and expected Raft configuration as last compared, so that an unchanged pair is skipped. */
  #compared: readonly [Configuration, Configuration] | undefined

  constructor(options: RaftOptions, observer: RaftObserver) {
    super(options)
    this.#observer = observer
    this.#checker = observer.checker
    this.#electionTicks = options.electionTicks ?? 10
    this.#hasCheckQuorum = options.checkQuorum ?? true
    this.#last = this.status
    this.#handedOut = this.#last.applied
    this.#checker.started(this, options.entries ?? [])
    this.#checker.committed(this, this.#last)
    this.#checkConfiguration(this.#last)
  }

  get #leading(): LeaderQuorumChecker | undefined {
    return this.role.kind === 'leader' ? this.#evidence : undefined
  }

  override tick(): void {
    this.#ticksSinceLeader += 1
    super.tick()
    this.#leading?.tick(this.#hasCheckQuorum ? 2 * this.#electionTicks : Number.POSITIVE_INFINITY)
  }

  override step(message: Message): void {
    const { term } = this.role
    if (term !== this.#last.role.term) this.#check()
    this.#leading?.received(message)
    if (message.type === 'forward-read')
      this.#leading?.requested(message.from, message.read, this.#checker.committedIndex)
    if (message.type === 'vote' && message.isGranted && message.term === term) this.#granted.add(message.from)
    if ('term' in message && message.term < term) this.#stepStale(message)
    else if (message.type === 'request-vote' || message.type === 'request-pre-vote') this.#stepVoteRequest(message)
    else if (message.type === 'append-entries') this.#stepAppend(message)
    else {
      if (message.type === 'heartbeat' || message.type === 'install-snapshot') this.#ticksSinceLeader = 0
      super.step(message)
      this.#check()
    }
  }

  #stepStale(message: Message): void {
    const before = JSON.stringify(this.status)
    if (this.#leading !== undefined && message.type === 'append-accepted')
      this.#observer.reach('a leader receives an acknowledgement of an earlier term')
    super.step(message)
    const after = this.#check()
    // A refused pre-vote of any term may tell a candidate of a committed membership change.
    if (message.type !== 'pre-vote' && JSON.stringify(after) !== before)
      violated(
        'a message of an earlier term changes nothing',
        `${this.id} acts on a ${message.type} of ${message.from}`,
      )
  }

  #stepVoteRequest(request: VoteRequest): void {
    const { role, votedFor, lastIndex } = this.status
    const lastTerm = this.termAt(lastIndex) ?? 0
    const hasLeader =
      role.kind === 'leader' || (role.leader !== undefined && this.#ticksSinceLeader < this.#electionTicks)
    super.step(request)
    const after = this.#check()
    if (after.role.term === role.term && after.votedFor === votedFor) return
    const evidence = `${this.id} gets a ${request.type} of ${request.from} for term ${request.term}`
    if (request.type === 'request-pre-vote') violated('a pre-vote changes neither term nor vote', evidence)
    if (this.#hasCheckQuorum && hasLeader && !request.isTransfer)
      violated('a member with a live leader ignores vote requests', evidence)
    if (after.votedFor === request.from && (request.lastTerm - lastTerm || request.lastIndex - lastIndex) < 0)
      violated('a vote goes only to an up-to-date log', evidence)
  }

  #stepAppend(append: Extract<Message, { type: 'append-entries' }>): void {
    const { commit } = this.#last
    const { previousIndex, entries } = append
    if (entries.some(({ index, term }) => (this.termAt(index) ?? term) !== term))
      this.#observer.reach('an append conflicts with the tail of a log')
    this.#ticksSinceLeader = 0
    super.step(append)
    const after = this.#check()
    if (after.commit > Math.max(commit, Math.min(append.commit, previousIndex + entries.length)))
      violated('a follower commits only entries that the leader has verified', `${this.id} commits ${after.commit}`)
  }

  override readIndex(): number {
    const read = super.readIndex()
    const { committedIndex } = this.#checker
    this.#leading?.requested(this.id, read, committedIndex)
    this.#reads.set(read, { committedIndex, evidence: this.#leading })
    return read
  }

  override transferLeadership(target: MemberId): void {
    this.#leading?.restartQuorumCheck()
    super.transferLeadership(target)
  }

  override persisted(number: number): void {
    super.persisted(number)
    if (this.role.kind !== 'follower') this.#check()
  }

  override applied(index: number): void {
    super.applied(index)
    this.#checkConfiguration(this.#check())
  }

  override ready(): Ready | undefined {
    const ready = super.ready()
    if (ready === undefined) return undefined
    const { persist, sendNow, sendAfterSync, committed, reads, role } = ready
    if (role.term !== this.#last.role.term) this.#check()
    if (persist.snapshot !== undefined) {
      this.#handedOut = persist.snapshot.index
      this.#checkConfiguration(this.#check())
    }
    if (persist.entries.length > 0) this.#checkEntries(ready)
    for (const message of sendNow) this.#evidence?.sent(message)
    for (const message of sendAfterSync) {
      if (message.type === 'append-accepted' && message.term === role.term)
        this.#acknowledged = Math.max(this.#acknowledged, message.index)
    }
    for (const entry of committed) {
      this.#handedOut += 1
      if (entry.index !== this.#handedOut) violated('entries are applied in order', `${this.id} applies ${entry.index}`)
      this.#checker.applied(this.id, entry)
    }
    for (const read of reads) this.#checkRead(read)
    this.#observer.onReady?.(ready)
    return ready
  }

  #checkEntries({ persist, role }: Ready): void {
    this.#checker.stored(this, persist.entries)
    for (const { index, term, kind } of persist.entries) {
      const isOwnChange = kind === 'configuration' && role.kind === 'leader' && term === role.term
      if (isOwnChange && this.#changeAfter > this.#last.applied)
        violated(
          'one membership change at a time',
          `${this.id} appends ${index} before ${this.#changeAfter} is applied`,
        )
      if (kind === 'configuration' || term !== this.#lastEntryTerm) this.#changeAfter = index
      this.#lastEntryTerm = term
    }
  }

  #checkRead(result: Ready['reads'][number]): void {
    const request = this.#reads.get(result.read)
    if (request === undefined) violated('a read gets one result', `${this.id} gets an unexpected one`)
    this.#reads.delete(result.read)
    if (result.kind === 'failed') return
    request.evidence?.confirmed(this.id, result.read, result.index)
    if (result.index < request.committedIndex) {
      const evidence = `${this.id} reads at ${result.index}, not ${request.committedIndex}`
      violated('a read index covers all committed entries', evidence)
    }
  }

  /** The invariants that hold after every input. Returns the new status. */
  #check(): RaftStatus {
    const { status } = this
    const { role, commit, lastIndex, peers } = status
    const last = this.#last
    this.#last = status
    if (role.term < last.role.term || commit < last.commit)
      violated('term and commit index never decrease', `${this.id} is at term ${role.term} and commit ${commit}`)
    if (role.term !== last.role.term) {
      this.#granted.clear()
      this.#acknowledged = 0
    }
    if (lastIndex < this.#acknowledged)
      violated('a follower keeps what it acknowledged in this term', `${this.id} drops entry ${this.#acknowledged}`)
    if (role.kind === 'leader') {
      if (this.#evidence?.term !== role.term) this.#onElected(status)
      this.#evidence?.checkStatus(status)
      for (const { member, match } of peers) this.#checker.matched(this, member, match)
    }
    if (commit !== last.commit) this.#checker.committed(this, status)
    return status
  }

  #onElected(status: RaftStatus): void {
    const { role, configuration } = status
    if (!hasMajority(configuration, (voter) => voter === this.id || this.#granted.has(voter)))
      violated('a leader has received the votes of a majority', `${this.id} leads in term ${role.term}`)
    const disk = this.#checker.diskOf(this.id)
    if ((disk?.hardState?.term ?? 0) < role.term)
      violated('a vote is durable before it counts', `${this.id} leads in term ${role.term}`)
    if (this.#evidence !== undefined)
      this.#observer.reach(`a leader of ${configuration.voters.length} is elected again`)
    this.#evidence = new LeaderQuorumChecker(this.id, role.term)
    this.#checker.elected(this, status)
    this.#observer.onElected(this)
  }

  #checkConfiguration({ applied, firstIndex, configuration }: RaftStatus): void {
    // While a snapshot is being installed, its configuration is in force already.
    const index = Math.max(applied, firstIndex - 1)
    const expected = this.#checker.configurationAt(index)
    if (expected === undefined || (this.#compared?.[0] === configuration && this.#compared[1] === expected)) return
    this.#compared = [configuration, expected]
    const [own, right] = [textOf(configuration), textOf(expected)]
    if (own !== right)
      violated('the configuration follows from the log', `at entry ${index} ${this.id} has ${own}, not ${right}`)
  }
}

const textOf = ({ voters, outgoing, learners, learnersNext, autoLeave }: Configuration): string =>
  JSON.stringify({ voters, outgoing, learners, learnersNext, autoLeave })
