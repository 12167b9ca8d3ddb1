/**
 * What this member knows about the logs of its peers. Raft is safe only if a member never forgets a vote or an entry, so
 * a peer that returns with another log, or with an older copy of its own, is refused before any of its messages counts.
 */
import type { MemberId } from '@cluster/raft'
import type { PeerMessage } from './peers.ts'

export type PeerLogPosition = {
  /** A random ID that the log got when it was created. */
  readonly incarnation: string
  readonly term: number
  readonly index: number
}

/** The sender's current term and last index in a handshake. `origin` identifies its process. */
export type ReportedLogPosition = PeerLogPosition & { readonly origin: string }

/** Whether a peer has lost data: the log that it reports now cannot be a continuation of the one reported earlier. */
export const hasLogRegressed = (log: PeerLogPosition, earlier: PeerLogPosition): boolean =>
  log.incarnation !== earlier.incarnation || log.term < earlier.term || log.index < earlier.index

export class PeerLogLossDetector {
  /** The highest durable term and applied index that each peer has reported, and the ID of that peer's process. */
  readonly #known: Map<MemberId, ReportedLogPosition>
  readonly #onChange: (isNewPeer: boolean) => void

  constructor(
    stored: Readonly<Record<MemberId, ReportedLogPosition>> = {},
    onChange = (_isNewPeer: boolean): void => undefined,
  ) {
    this.#known = new Map(Object.entries(stored))
    this.#onChange = onChange
  }

  get all(): Readonly<Record<MemberId, ReportedLogPosition>> {
    return Object.fromEntries(this.#known)
  }

  /** Returns the peer's earlier log position if the one in its handshake is behind it: the peer has then lost data. */
  findLoss(member: MemberId, claimed: ReportedLogPosition): PeerLogPosition | undefined {
    const known = this.#known.get(member)
    // Check for data loss only after a peer's restart: on a running peer, newer messages can overtake a handshake.
    return known !== undefined && known.origin !== claimed.origin && hasLogRegressed(claimed, known) ? known : undefined
  }

  /** Records the term and log index that a peer's message proves it has stored, to detect later data loss. */
  note(message: PeerMessage, claimed: ReportedLogPosition): void {
    switch (message.type) {
      // Raft sends these only when their term is durable.
      case 'request-vote':
      case 'vote':
      case 'append-accepted':
        this.#raise(message.from, claimed, message.term, 0)
        return
      // Record the peer's applied index, which never decreases. Index 1 proves nothing: a wiped member recreates it.
      case 'alive':
        if (message.applied !== undefined && message.applied > 1) this.#raise(message.from, claimed, 0, message.applied)
        return
      default:
    }
  }

  forget(members: readonly MemberId[]): void {
    for (const member of members) if (this.#known.delete(member)) this.#onChange(false)
  }

  #raise(member: MemberId, { incarnation, origin }: ReportedLogPosition, term: number, index: number): void {
    const known = this.#known.get(member)
    if (known !== undefined && term <= known.term && index <= known.index) return
    const highest = { term: Math.max(term, known?.term ?? 0), index: Math.max(index, known?.index ?? 0) }
    this.#known.set(member, { incarnation, origin, ...highest })
    this.#onChange(known === undefined)
  }
}
