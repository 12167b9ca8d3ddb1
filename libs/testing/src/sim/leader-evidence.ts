/**
 * The responses that a leader has received in its current term. Its match indexes, its reads and its staying in office
 * must follow from these alone. So state that survives from an earlier term, or a stale response that is counted, is a
 * violation at once, whether or not data is lost later.
 */
import { getOrCreate } from '@cluster/prelude'
import type { Configuration, Message, RaftStatus } from '@cluster/raft'
import { hasMajority } from './checker.ts'
import { violated } from './violation.ts'

type Follower = { acknowledged: number; round: number; heardTick: number }

type Read = {
  /** The last heartbeat round that was sent before the read arrived. */
  readonly round: number
  readonly committedIndex: number
  /** Which of the leader's Raft configurations (an index into `#configurations`) was in force when the read arrived. */
  readonly configurationAt: number
}

export class LeaderQuorumChecker {
  readonly term: number
  readonly #id: string
  readonly #followers = new Map<string, Follower>()
  readonly #reads = new Map<string, Read>()
  readonly #configurations: Configuration[] = []
  #round = 0
  #ticks = 0
  /** A leadership transfer or a membership change restarts the CheckQuorum period. */
  #restartTick = 0

  constructor(id: string, term: number) {
    this.#id = id
    this.term = term
  }

  #follower(member: string): Follower {
    return getOrCreate(this.#followers, member, () => ({ acknowledged: 0, round: 0, heardTick: 0 }))
  }

  received(message: Message): void {
    if (!('term' in message) || message.term !== this.term) return
    const follower = this.#follower(message.from)
    follower.heardTick = this.#ticks
    if (message.type === 'append-accepted') follower.acknowledged = Math.max(follower.acknowledged, message.index)
    else if (message.type === 'heartbeat-reply') follower.round = Math.max(follower.round, message.round)
  }

  checkStatus({ peers, configuration }: RaftStatus): void {
    if (configuration !== this.#configurations.at(-1)) {
      this.#configurations.push(configuration)
      this.restartQuorumCheck()
    }
    for (const { member, match } of peers) {
      if (match > this.#follower(member).acknowledged)
        violated('a match index was acknowledged in this term', `${this.#id} counts entry ${match} for ${member}`)
    }
  }

  sent(message: Message): void {
    if (!('term' in message) || message.term !== this.term) return
    if (message.type === 'read-answer') this.confirmed(message.to, message.read, message.index)
    if (message.type !== 'heartbeat') return
    this.#round = Math.max(this.#round, message.round)
    if (message.commit > this.#follower(message.to).acknowledged)
      violated('a heartbeat commits only acknowledged entries', `${this.#id} sends ${message.commit} to ${message.to}`)
  }

  /** Records a ReadIndex request. A duplicate keeps the arrival time of the first copy. */
  requested(from: string, read: number, committedIndex: number): void {
    const key = `${from} ${read}`
    const configurationAt = this.#configurations.length - 1
    if (!this.#reads.has(key)) this.#reads.set(key, { round: this.#round, committedIndex, configurationAt })
  }

  confirmed(from: string, read: number, index: number): void {
    const request = this.#reads.get(`${from} ${read}`)
    if (request === undefined) violated('a leader confirms only reads of its term', `${this.#id} answers ${from}`)
    const hasAnswered = (voter: string): boolean => voter === this.#id || this.#follower(voter).round > request.round
    if (!this.#configurations.slice(request.configurationAt).some((members) => hasMajority(members, hasAnswered)))
      violated('a majority confirms a read after its arrival', `${this.#id} confirms a read of ${from} without one`)
    if (index < request.committedIndex)
      violated('a read index covers all committed entries', `${from} reads at ${index}, not ${request.committedIndex}`)
  }

  restartQuorumCheck(): void {
    this.#restartTick = this.#ticks
  }

  /** @param silentTicksMax how long the leader may stay in office without a response from a majority */
  tick(silentTicksMax: number): void {
    this.#ticks += 1
    const sinceTick = this.#ticks - silentTicksMax
    const isHeard = (voter: string): boolean => voter === this.#id || this.#follower(voter).heardTick >= sinceTick
    if (this.#restartTick < sinceTick && !hasMajority(this.#configurations.at(-1), isHeard))
      violated('a leader without a majority steps down', `${this.#id} still leads after ${silentTicksMax} ticks`)
  }
}
