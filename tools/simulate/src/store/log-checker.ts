/** Checks Raft's safety rules in the members' messages, and that their votes and acknowledgements are durable. */
import type { PeerMessage } from '@cluster/replica/parts'
import { broken } from '@cluster/testing/sim'
import type { LogEntry, Recovered } from '@cluster/wal'

export class LogChecker {
  readonly #leaders = new Map<number, string>()
  /** Every entry that any log was given, by index and term. */
  readonly #entries = new Map<string, LogEntry>()
  /** The latest vote of each member. */
  readonly #votes = new Map<string, { readonly term: number; readonly candidate: string }>()
  readonly #accepted = new Map<string, { readonly term: number; readonly index: number }>()

  get terms(): number {
    return this.#leaders.size
  }

  sent(message: PeerMessage): void {
    const { type, from, to } = message
    if (type === 'request-vote') this.#voted(from, from, message.term)
    else if (type === 'vote' && message.isGranted) this.#voted(from, to, message.term)
    else if (type === 'append-accepted') this.#accepted.set(from, message)
    else if (type === 'append-entries' || type === 'heartbeat') {
      const known = this.#leaders.get(message.term) ?? from
      if (known !== from) broken('one leader a term', `${known} and ${from} lead in term ${message.term}`)
      this.#leaders.set(message.term, from)
    }
  }

  #voted(voter: string, candidate: string, term: number): void {
    const last = this.#votes.get(voter)
    if (last !== undefined && (last.term > term || (last.term === term && last.candidate !== candidate))) {
      broken(
        'a member votes once a term',
        `${voter} votes for ${last.candidate} in term ${last.term}, then for ${candidate} in ${term}`,
      )
    }
    this.#votes.set(voter, { term, candidate })
  }

  /** Log matching: entries with the same index and term must be identical. */
  appended(id: string, entries: readonly LogEntry[]): void {
    for (const entry of entries) {
      const known = this.#entries.get(nameOf(entry))
      if (known === undefined) this.#entries.set(nameOf(entry), { ...entry, data: entry.data.slice() })
      else if (!isSame(known, entry)) broken('all logs have the same entries', `${id} has another ${nameOf(entry)}`)
    }
  }

  /**
   * Checks the state that a member would recover after a power cut against its votes, acknowledgements and applied
   * index.
   */
  wouldFind(id: string, { hardState, snapshot, entries }: Recovered, appliedIndex: number): void {
    let last = snapshot ?? { index: 0, term: 0 }
    for (const entry of entries) {
      const known = this.#entries.get(nameOf(entry))
      if (known === undefined || !isSame(known, entry) || entry.index !== last.index + 1 || entry.term < last.term) {
        broken('a log gives back what it was given', `after a power cut ${id} would find a wrong ${nameOf(entry)}`)
      }
      last = entry
    }
    const lost = (promise: string, what: string): never => broken(promise, `a power cut would take ${what} from ${id}`)
    const vote = this.#votes.get(id)
    if (
      vote !== undefined &&
      hardState.term <= vote.term &&
      (hardState.term < vote.term || hardState.votedFor !== vote.candidate)
    ) {
      lost('a vote is on the disk before it is given', `the vote of term ${vote.term}`)
    }
    const accepted = this.#accepted.get(id) ?? { index: 0, term: 0 }
    const term = Math.max(hardState.term, last.term)
    // The leader of a later term may have overwritten the acknowledged entry.
    if (term < accepted.term || (term === accepted.term && last.index < accepted.index)) {
      lost('what is acknowledged is on the disk', nameOf(accepted))
    }
    if (last.index < appliedIndex) lost('nothing is applied before it is on the disk', `entry ${appliedIndex}`)
  }
}

const nameOf = ({ index, term }: Pick<LogEntry, 'index' | 'term'>): string => `entry ${index} of term ${term}`

const isSame = (one: LogEntry, other: LogEntry): boolean =>
  one.kind === other.kind && Buffer.compare(one.data, other.data) === 0
