/** Tracks the configuration and each member's progress, and computes quorums (etcd's `ProgressTracker`). */
import { type Configuration, membersOf } from './configuration.ts'
import type { MemberId } from './entry.ts'
import { Progress } from './progress.ts'
import { jointVote, majorityIndex, majorityVote, type VoteResult } from './quorum.ts'
import type { RaftSettings } from './settings.ts'

/** A configuration and the index of the entry that established it. */
type AppliedConfiguration = { readonly index: number; readonly configuration: Configuration }

export class ProgressTracker {
  readonly #self: MemberId
  readonly #settings: RaftSettings
  #configuration: Configuration
  #progress = new Map<MemberId, Progress>()
  #voters: readonly Progress[] = []
  #outgoing: readonly Progress[] = []
  /** All other members, sorted. The leader replicates to them. */
  peers: readonly Progress[] = []
  /** A reused scratch array, so that processing an acknowledgement allocates nothing. */
  readonly #indexes: number[] = []

  /** The configurations since the latest snapshot, each with its entry's index. */
  #history: readonly AppliedConfiguration[]

  constructor(self: MemberId, since: AppliedConfiguration, settings: RaftSettings) {
    this.#self = self
    this.#settings = settings
    this.#history = [since]
    this.#configuration = since.configuration
    this.#use(since.configuration, since.index)
  }

  get configuration(): Configuration {
    return this.#configuration
  }

  /** The configuration that was in force when `index` was applied. Undefined if that entry has been compacted. */
  configurationAt(index: number): Configuration | undefined {
    return this.#history.findLast((since) => since.index <= index)?.configuration
  }

  /** Resets the configuration and its history to those of an installed snapshot. */
  restore(since: AppliedConfiguration): void {
    this.#history = [since]
    this.#use(since.configuration, since.index)
  }

  /** Applies a membership change. Replication to new members is probed from `lastIndex + 1`. */
  change(since: AppliedConfiguration, lastIndex: number): void {
    this.#history = [...this.#history, since]
    this.#use(since.configuration, lastIndex)
  }

  /** Drops the configurations before a snapshot. */
  compact({ index, configuration }: AppliedConfiguration): void {
    this.#history = [{ index, configuration }, ...this.#history.filter((since) => since.index > index)]
  }

  /** Switches to a configuration. Existing members keep their `Progress`; new ones are probed from `lastIndex + 1`. */
  #use(configuration: Configuration, lastIndex: number): void {
    const before = this.#progress
    this.#configuration = configuration
    this.#progress = new Map(
      membersOf(configuration).map((member) => [member, before.get(member) ?? this.#newcomer(member, lastIndex + 1)]),
    )
    const known = (members: readonly MemberId[]): readonly Progress[] =>
      members.flatMap((member) => this.#progress.get(member) ?? [])
    this.#voters = known(configuration.voters)
    this.#outgoing = known(configuration.outgoing)
    this.peers = [...this.#progress.values()].filter(({ member }) => member !== this.#self)
  }

  #newcomer(member: MemberId, next: number): Progress {
    const progress = new Progress(member, this.#settings)
    progress.reset(next)
    // A new member has had no chance to respond yet, so it must not make CheckQuorum fail.
    progress.isActive = true
    return progress
  }

  /** The replication progress of a member; undefined if it is not in the configuration. */
  get(member: MemberId): Progress | undefined {
    return this.#progress.get(member)
  }

  /** Whether the member is a voter. In joint consensus, a voter of either configuration counts. */
  isVoter(member: MemberId): boolean {
    return this.#configuration.voters.includes(member) || this.#configuration.outgoing.includes(member)
  }

  /** Whether this member is the only voter. */
  get isSoleVoter(): boolean {
    const { voters, outgoing } = this.#configuration
    return voters.length === 1 && outgoing.length === 0 && voters[0] === this.#self
  }

  reset(next: number): void {
    for (const progress of this.#progress.values()) progress.reset(next)
  }

  /** The highest entry that a majority has; `Infinity` without voters. */
  get majorityMatch(): number {
    return Math.min(this.#majority(this.#voters, matchOf), this.#majority(this.#outgoing, matchOf))
  }

  /** The latest round of heartbeats that a majority answered. */
  get majorityRound(): number {
    return Math.min(this.#majority(this.#voters, roundOf), this.#majority(this.#outgoing, roundOf))
  }

  #majority(half: readonly Progress[], indexOf: (progress: Progress) => number): number {
    this.#indexes.length = 0
    for (const progress of half) this.#indexes.push(indexOf(progress))
    return majorityIndex(this.#indexes)
  }

  forgetVotes(): void {
    for (const progress of this.#progress.values()) progress.vote = undefined
  }

  get election(): VoteResult {
    return jointVote(majorityVote(this.#voters.map(voteOf)), majorityVote(this.#outgoing.map(voteOf)))
  }

  /** Whether a majority was active since the last call; resets the activity flags. This member counts as active. */
  takeQuorumActive(): boolean {
    const isHeard = (progress: Progress): boolean => progress.isActive || progress.member === this.#self
    const activity = jointVote(majorityVote(this.#voters.map(isHeard)), majorityVote(this.#outgoing.map(isHeard)))
    for (const progress of this.#progress.values()) progress.isActive = false
    return activity === 'won'
  }
}

const matchOf = ({ match }: Progress): number => match
const roundOf = ({ round }: Progress): number => round
const voteOf = ({ vote }: Progress): boolean | undefined => vote
