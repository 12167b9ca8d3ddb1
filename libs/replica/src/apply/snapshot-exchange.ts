/**
 * Reads and writes the snapshot files of a transfer between members. The follower requests one part at a time, so a
 * lost part is requested again, and the leader never sends faster than the follower's disk writes.
 */
import { createSerialQueue, describeError, type Logger } from '@cluster/prelude'
import type { Configuration, MemberId } from '@cluster/raft'
import { decodeSnapshotMetadata } from '../entry.ts'
import type { LogPosition, StoredSnapshot } from '../threads/messages.ts'
import type { SnapshotPart, SnapshotRequest } from '../transport/peers.ts'
import type { SnapshotFiles } from './replica-options.ts'

export type SnapshotExchangeOptions = {
  readonly snapshots: SnapshotFiles
  /** Returns the newest local snapshot if it includes the entry at `index`; otherwise writes a new one first. */
  readonly snapshotWith: (index: number) => Promise<LogPosition>
  readonly log: Logger
  readonly sendPart: (part: SnapshotPart) => void
  readonly askFor: (request: SnapshotRequest) => void
  readonly stored: (snapshot: StoredSnapshot) => void
}

type Writer = Awaited<ReturnType<SnapshotFiles['create']>>

/** A snapshot that is being sent to a follower. */
type Outgoing = {
  readonly at: LogPosition
  readonly parts: AsyncIterator<Uint8Array>
  /** The next part is read ahead, to tell whether the current one is the last. */
  next: IteratorResult<Uint8Array>
  sent: SnapshotPart | undefined
}

/** The snapshot that is being received from the leader. */
type Incoming = {
  readonly at: LogPosition
  readonly writer: Writer
  readonly configuration: Configuration
  expected: number
}

export class SnapshotExchange {
  readonly #options: SnapshotExchangeOptions
  readonly #outgoing = new Map<MemberId, Outgoing>()
  /** For each follower, the number of the snapshot chunk that it last requested out of order, to detect a repeat. */
  readonly #unanswered = new Map<MemberId, number>()
  #incoming: Incoming | undefined
  /** Set when storing a part has failed. The partial file is then lost, and the transfer must restart. */
  #mustBeginAgain = false
  /** Serializes the handling of requests and parts. */
  readonly #enqueue = createSerialQueue()
  #isClosed = false

  constructor(options: SnapshotExchangeOptions) {
    this.#options = options
  }

  /** Handles a follower's request for a part. */
  request(request: SnapshotRequest): void {
    this.#queue(`the snapshot for member ${request.member} cannot be sent`, () => this.#answer(request))
  }

  /** Handles a part from the leader. */
  receive(part: SnapshotPart): void {
    this.#queue('the snapshot of the leader cannot be stored', async () => {
      // After a failed disk write, restart the transfer only when the leader resends the chunk, seconds later, so that
      // a full disk is not retried in a tight loop.
      if (this.#mustBeginAgain && part.number > 0)
        return this.#options.askFor({ member: part.member, number: 0, atLeast: 0 })
      this.#mustBeginAgain = true
      await this.#store(part)
      this.#mustBeginAgain = false
    })
  }

  /** Waits for the current work, deletes a partly received snapshot and closes open files. Never rejects. */
  async close(): Promise<void> {
    this.#isClosed = true
    await this.#enqueue(() => undefined)
    await this.#discardIncoming()
    for (const { parts } of this.#outgoing.values())
      await parts.return?.().catch(this.#warn('a snapshot file cannot be closed'))
  }

  /** Deletes a partly received snapshot. Never rejects: a leftover file must not block shutdown or a new transfer. */
  async #discardIncoming(): Promise<void> {
    const incoming = this.#incoming
    this.#incoming = undefined
    await incoming?.writer.abort().catch(this.#warn('an unfinished snapshot cannot be removed'))
  }

  #warn(what: string): (error: unknown) => void {
    return (error) => this.#options.log.warn(what, { reason: describeError(error).join('; ') })
  }

  #queue(what: string, work: () => Promise<void>): void {
    // After `close`, a half-read file would look as if it had ended, and be sent as a complete snapshot.
    if (this.#isClosed) return
    // After a failure the receiver requests the part again.
    this.#enqueue(work).catch(this.#warn(what))
  }

  /**
   * A single request that is out of sequence is a late duplicate, and is ignored. If the member repeats it, the two sides
   * disagree about the position, and the answer is part 0, which restarts the transfer.
   */
  async #answer(request: SnapshotRequest): Promise<void> {
    const { member, number } = request
    const isRepeated = this.#unanswered.get(member) === number
    this.#unanswered.delete(member)
    const sent = this.#outgoing.get(member)?.sent
    const isInSequence = number === 0 || number === sent?.number || (number - 1 === sent?.number && !sent.isLast)
    if (isInSequence) await this.#send(request)
    else if (isRepeated) await this.#send({ ...request, number: 0 })
    else this.#unanswered.set(member, number)
  }

  async #send({ member, number, atLeast }: SnapshotRequest): Promise<void> {
    const { snapshots, sendPart } = this.#options
    let outgoing = this.#outgoing.get(member)
    // If the request was repeated while the snapshot was being written, part 0 is sent again from the same snapshot.
    const isBegun = outgoing?.sent?.number === 0 && outgoing.at.index >= atLeast
    if (number === 0 && !isBegun) {
      this.#outgoing.delete(member)
      await outgoing?.parts.return?.()
      const at = await this.#options.snapshotWith(atLeast)
      const parts = snapshots.read(at, { verify: 'along' })[Symbol.asyncIterator]()
      outgoing = { at, parts, next: await parts.next(), sent: undefined }
      this.#outgoing.set(member, outgoing)
    }
    if (outgoing === undefined) return
    if (outgoing.sent?.number !== number) {
      const { at, parts, next } = outgoing
      if (next.done === true) return
      // Unregister the transfer during the read, or after a read error a retry would take the file as complete.
      this.#outgoing.delete(member)
      outgoing.next = await parts.next()
      this.#outgoing.set(member, outgoing)
      outgoing.sent = { member, number, ...at, isLast: outgoing.next.done === true, data: next.value }
    }
    sendPart(outgoing.sent)
  }

  async #store({ member, number, index, term, isLast, data }: SnapshotPart): Promise<void> {
    if (number === 0) await this.#begin({ index, term }, data)
    const incoming = this.#incoming
    if (incoming === undefined || incoming.at.index !== index || incoming.expected !== number) return
    await incoming.writer.write(data)
    incoming.expected += 1
    if (!isLast) {
      this.#options.askFor({ member, number: number + 1, atLeast: 0 })
      return
    }
    this.#incoming = undefined
    await incoming.writer.commit()
    this.#options.stored({ ...incoming.at, configuration: incoming.configuration })
  }

  async #begin(at: LogPosition, firstPart: Uint8Array): Promise<void> {
    await this.#discardIncoming()
    const { configuration } = decodeSnapshotMetadata(firstPart)
    const writer = await this.#options.snapshots.create(at)
    this.#incoming = { at, writer, configuration, expected: 0 }
  }
}
