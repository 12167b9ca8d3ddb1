/**
 * The invariant checker. It sees every event and every disk of a run, independently of Raft's own state, and ends the
 * run at the first violation.
 */
import type { Configuration, Entry, Message, Raft } from '@cluster/raft'
import type { Disk } from './disk.ts'
import { broken } from './violation.ts'

type InForce = { readonly index: number; readonly configuration: Configuration; readonly text: string }

export class Checker {
  readonly #disks = new Map<string, Disk>()
  /** The candidate that received each vote, keyed by `voter term`. */
  readonly #votes = new Map<string, string>()
  readonly #leaders = new Map<number, string>()
  /** The term of each committed entry. */
  readonly #committed: (number | undefined)[] = []
  /** For each committed entry, the term of the leader that committed it. */
  readonly #committedIn: (number | undefined)[] = []
  /** The content of each entry that any member has applied. */
  readonly #applied: string[] = []
  readonly #configurations: InForce[] = []
  /** The number of commands known to have taken effect. Every later operation must see at least these. */
  #doneThrough = 0

  get entries(): number {
    return this.#applied.length
  }

  get terms(): number {
    return this.#leaders.size
  }

  /** The latest entry that is committed. */
  get committedIndex(): number {
    return this.#committed.length - 1
  }

  /** The number of commands that an operation starting now must see. */
  get doneThrough(): number {
    return this.#doneThrough
  }

  /** The latest configuration that any member has applied. */
  get configuration(): Configuration | undefined {
    return this.#configurations.at(-1)?.configuration
  }

  watch(id: string, disk: Disk): void {
    this.#disks.set(id, disk)
  }

  // Durability: state that must be on disk before a message is sent.

  sent(message: Message): void {
    const { type, from, to } = message
    if (type === 'request-vote') this.#voted(from, from, message.term)
    else if (type === 'vote' && message.isGranted) this.#voted(from, to, message.term)
    else if (type === 'append-accepted') {
      const disk = this.#disks.get(from)
      // A member that has moved to a later term may have overwritten the entry since.
      const isCurrent = (disk?.hardState?.term ?? 0) <= message.term
      if (isCurrent && (disk?.lastIndex ?? 0) < message.index) {
        broken('what is acknowledged is on the disk', `${from} acknowledges entry ${message.index} to ${to}`)
      }
    }
  }

  #voted(voter: string, candidate: string, term: number): void {
    const key = `${voter} ${term}`
    const known = this.#votes.get(key) ?? candidate
    if (known !== candidate) {
      broken('a member votes once a term', `${voter} votes for ${known} and ${candidate} in term ${term}`)
    }
    this.#votes.set(key, candidate)
    const stored = this.#disks.get(voter)?.hardState
    const isStored = stored !== undefined && (stored.term > term || (stored.term === term && stored.votedFor === known))
    if (!isStored) broken('a vote is on the disk before it is given', `${voter} votes for ${known} in term ${term}`)
  }

  // Leaders

  elected(id: string, raft: Raft): void {
    const { role, applied, commit, firstIndex } = raft.status
    const { term } = role
    const known = this.#leaders.get(term) ?? id
    if (known !== id) broken('one leader a term', `${known} and ${id} lead in term ${term}`)
    this.#leaders.set(term, id)
    const members = this.#configurationAt(applied)
    if (members !== this.#configurationAt(commit)) {
      broken('a leader knows who may vote', `${id} leads in term ${term}, and missed a membership change`)
    }
    const supports = (voter: string): boolean => voter === id || this.#votes.get(`${voter} ${term}`) === id
    if (!hasMajority(members, supports)) broken('a majority elects a leader', `${id} leads in term ${term} without one`)
    for (let index = firstIndex; index < this.#committed.length; index += 1) {
      // Delayed votes can elect a leader for an old term. That leader need not have the entries that later terms
      // committed.
      if ((this.#committedIn[index] ?? 0) > term) continue
      if (raft.termAt(index) === this.#committed[index]) continue
      broken('a leader has all that is committed', `${id} leads in term ${term} without entry ${index}`)
    }
  }

  /**
   * @param after the index that must be applied first: the previous membership change, or the first entry of the term
   */
  changeProposed(id: string, index: number, { after, applied }: { readonly after: number; readonly applied: number }) {
    if (after <= applied) return
    broken('one membership change at a time', `${id} begins one at ${index}, and entry ${after} is not in force`)
  }

  // Entries

  /** Records the commit index that a member reports. */
  committed(id: string, raft: Raft): void {
    const { role, commit, applied } = raft.status
    const term = raft.termAt(commit)
    if (commit <= this.committedIndex) {
      const known = this.#committed[commit]
      if (term === undefined || known === undefined || term === known) return
      broken('all commit the same', `${id} commits entry ${commit} of term ${term}, others that of ${known}`)
    }
    if (role.kind === 'leader' && role.term !== term) {
      broken('a leader commits nothing of earlier terms by counting', `${id} commits entry ${commit} of term ${term}`)
    }
    const isSafe = hasMajority(this.#configurationAt(applied), (voter) => this.#disks.get(voter)?.holds(commit, term))
    if (!isSafe) broken('a majority has what is committed', `${id} commits entry ${commit}, which is on fewer disks`)
    for (let index = this.#committed.length; index <= commit; index += 1) {
      this.#committed[index] = raft.termAt(index)
      this.#committedIn[index] = term
    }
  }

  applied(id: string, { index, term, kind, data }: Entry): void {
    if (!this.#disks.get(id)?.holds(index, term)) {
      broken('nothing is applied before it is on the disk', `${id} applies entry ${index}`)
    }
    if (index > this.committedIndex) broken('only what is committed is applied', `${id} applies entry ${index}`)
    const text = `“${kind} ${data.join()}” of term ${term}`
    const known = this.#applied[index]
    if (known === undefined) this.#applied[index] = text
    else if (known !== text) broken('all apply the same', `entry ${index} is ${text} at ${id}, and was ${known}`)
  }

  /** Records that a member has applied a membership change or a snapshot. */
  inForce(id: string, index: number, configuration: Configuration): void {
    const text = JSON.stringify(configuration)
    const known = this.#inForceAt(index)
    if (known?.text === text) return
    if (known?.index === index || index < (this.#configurations.at(-1)?.index ?? 0)) {
      broken('all know the same members', `at entry ${index} ${id} has ${text}, others have ${known?.text}`)
    }
    if (known !== undefined && !sharesMajorities(known.configuration, configuration)) {
      broken('the old majority and the new one have a member in common', `${text} follows ${known.text}`)
    }
    this.#configurations.push({ index, configuration, text })
  }

  #inForceAt(index: number): InForce | undefined {
    return this.#configurations.findLast((since) => since.index <= index)
  }

  #configurationAt(index: number): Configuration | undefined {
    return this.#inForceAt(index)?.configuration
  }

  /** Log matching: where two logs have the same term, they are the same up to there. */
  compareLogs(rafts: readonly Raft[]): void {
    for (const [at, one] of rafts.entries()) for (const other of rafts.slice(at + 1)) compare(one, other)
  }

  // Clients

  /** @param asked the value of `committedIndex` when the read began */
  readConfirmed(id: string, asked: number, index: number): void {
    if (index < asked) broken('a read waits for all that was committed', `${id} reads at ${index}, not at ${asked}`)
  }

  /**
   * Linearizability: an operation sees everything that ended before it began.
   *
   * @param began what `doneThrough` was when it began
   * @param saw how many commands took effect before it
   * @param through how many have taken effect now that it is done
   */
  finished(what: string, began: number, saw: number, through: number): void {
    if (saw < began) broken('operations see what ended before them', `${what} saw ${saw} of ${began} commands`)
    this.#doneThrough = Math.max(this.#doneThrough, through)
  }
}

/** In a joint configuration, a majority of each half. */
function hasMajority(members: Configuration | undefined, has: (voter: string) => boolean | undefined): boolean {
  const { voters = [], outgoing = [] } = members ?? {}
  const isIn = (half: readonly string[]): boolean => half.filter((voter) => has(voter)).length > half.length / 2
  return isIn(voters) && (outgoing.length === 0 || isIn(outgoing))
}

/** Whether the two configurations have a half that differs by at most one voter. */
function sharesMajorities(before: Configuration, after: Configuration): boolean {
  const differ = (one: readonly string[], other: readonly string[]): number =>
    one.filter((voter) => !other.includes(voter)).length + other.filter((voter) => !one.includes(voter)).length
  const halvesOf = ({ voters, outgoing }: Configuration) => (outgoing.length === 0 ? [voters] : [voters, outgoing])
  return halvesOf(before).some((one) => halvesOf(after).some((other) => differ(one, other) <= 1))
}

function compare(one: Raft, other: Raft): void {
  const [a, b] = [one.status, other.status]
  let isSame = false
  for (let index = Math.min(a.lastIndex, b.lastIndex); index >= Math.max(a.firstIndex, b.firstIndex); index -= 1) {
    const isEqual = one.termAt(index) === other.termAt(index)
    if (isSame && !isEqual) broken('logs that agree agree before', `${one.id} and ${other.id} differ at ${index}`)
    isSame ||= isEqual
  }
}
