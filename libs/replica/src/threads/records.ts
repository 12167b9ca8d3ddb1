/**
 * The kinds of records in the rings. A record that is too large is sent in pieces through the same ring, in order, and
 * put together at the other end.
 */
import { assert } from '@cluster/prelude'
import type { RingReader, RingWriter } from './ring.ts'

/** The kinds of records. Numbers are little endian. */
export const ringRecordKind = {
  /** A proposal, sent from the apply thread to the consensus thread. */
  proposal: 1,
  /** A log entry: index, term and kind as 8-byte floats, then the data. */
  entry: 2,
  /**
   * A range of committed local proposals: first index and term (8-byte floats), first sequence number and count (4
   * bytes each).
   */
  ownRun: 3,
  /** A message of messages.ts: the length of its JSON (4 bytes), the JSON, then its `data` if it has any. */
  control: 4,
} as const

/** A message of messages.ts. All fields except `data` must survive JSON. */
export type InterThreadMessage = { readonly type: string; readonly data?: Uint8Array }

/** Set on every piece of a message except the last. */
const moreFlag = 1

/** Index, term and kind before the data of an entry. */
export const entryRecordHeaderBytes = 24
export const ownEntriesRecordBytes = 24

/**
 * Writes messages into a ring: a small one as one record, a large one in pieces as space becomes free. While `isBusy`,
 * no other message can be sent; call `resume` when the ring has space again.
 */
export class MessageSender<Message extends InterThreadMessage = never> {
  readonly #writer: RingWriter
  #rest: Uint8Array | undefined
  #restKind = 0
  #restAt = 0

  constructor(writer: RingWriter) {
    this.#writer = writer
  }

  /** Whether a large message is only partly written to the ring. */
  get isBusy(): boolean {
    return this.#rest !== undefined
  }

  /**
   * Returns false, and sends nothing, if the ring is full. A large message is held by reference until its last piece is
   * written.
   */
  send(kind: number, message: Uint8Array): boolean {
    assert(this.#rest === undefined, 'one message at a time')
    if (message.length > this.#writer.recordSizeBytesMax) {
      this.#rest = message
      this.#restKind = kind
      this.#restAt = 0
      this.resume()
      return true
    }
    const offset = this.#reserve(message.length)
    if (offset === -1) return false
    this.#writer.bytes.set(message, offset)
    this.#writer.commit(message.length, kind, 0)
    return true
  }

  /** Sends a control message and publishes it. Returns false, and sends nothing, if the ring is full. */
  post(message: Message): boolean {
    if (!this.resume() || !this.send(ringRecordKind.control, encodeControlMessage(message))) return false
    this.publish()
    return true
  }

  /** Sends an entry, without an intermediate copy if it fits into one record. Returns false if the ring is full. */
  sendEntry(index: number, term: number, kind: number, data: Uint8Array): boolean {
    const sizeBytes = entryRecordHeaderBytes + data.length
    if (sizeBytes > this.#writer.recordSizeBytesMax) {
      const message = new Uint8Array(sizeBytes)
      writeEntryHead(new DataView(message.buffer), 0, index, term, kind)
      message.set(data, entryRecordHeaderBytes)
      return this.send(ringRecordKind.entry, message)
    }
    assert(this.#rest === undefined, 'one message at a time')
    const offset = this.#reserve(sizeBytes)
    if (offset === -1) return false
    writeEntryHead(this.#writer.view, offset, index, term, kind)
    this.#writer.bytes.set(data, offset + entryRecordHeaderBytes)
    this.#writer.commit(sizeBytes, ringRecordKind.entry, 0)
    return true
  }

  /** Sends a range of committed local proposals as sequence numbers, without data. False if the ring is full. */
  sendOwnRun(firstIndex: number, term: number, firstNumber: number, count: number): boolean {
    assert(this.#rest === undefined, 'one message at a time')
    const offset = this.#reserve(ownEntriesRecordBytes)
    if (offset === -1) return false
    const { view } = this.#writer
    view.setFloat64(offset, firstIndex, true)
    view.setFloat64(offset + 8, term, true)
    view.setUint32(offset + 16, firstNumber, true)
    view.setUint32(offset + 20, count, true)
    this.#writer.commit(ownEntriesRecordBytes, ringRecordKind.ownRun, 0)
    return true
  }

  /** Reserves space in the ring buffer. If it is full, publishes pending records so that the consumer can free some. */
  #reserve(sizeBytes: number): number {
    const offset = this.#writer.reserve(sizeBytes)
    if (offset === -1) this.#writer.publish()
    return offset
  }

  /** Continues a partly sent message. Returns true when none of it is left. */
  resume(): boolean {
    const rest = this.#rest
    if (rest === undefined) return true
    const pieceBytesMax = this.#writer.recordSizeBytesMax
    while (this.#restAt < rest.length) {
      const piece = rest.subarray(this.#restAt, this.#restAt + pieceBytesMax)
      const offset = this.#reserve(piece.length)
      if (offset === -1) return false
      this.#writer.bytes.set(piece, offset)
      this.#restAt += piece.length
      this.#writer.commit(piece.length, this.#restKind, this.#restAt < rest.length ? moreFlag : 0)
    }
    this.#rest = undefined
    return true
  }

  publish(): void {
    this.#writer.publish()
  }
}

/** Reads whole messages from a ring: in place when they are one record, from a copy when they came in pieces. */
export class MessageReceiver<Message extends InterThreadMessage = never> {
  readonly reader: RingReader
  /** These fields describe the message that `next` found. */
  kind = 0
  bytes: Uint8Array
  view: DataView
  offset = 0
  sizeBytes = 0
  #pieces: Uint8Array[] = []

  constructor(reader: RingReader) {
    this.reader = reader
    this.bytes = reader.bytes
    this.view = reader.view
  }

  /**
   * Advances to the next complete message, and returns false if there is none yet. Pieces are copied, so after false
   * the caller must release up to `reader.position` as soon as it no longer uses earlier records.
   */
  next(): boolean {
    const { reader } = this
    while (reader.next()) {
      if (reader.flags === 0 && this.#pieces.length === 0) {
        this.kind = reader.kind
        this.bytes = reader.bytes
        this.view = reader.view
        this.offset = reader.offset
        this.sizeBytes = reader.sizeBytes
        return true
      }
      this.#pieces.push(reader.record().slice())
      if ((reader.flags & moreFlag) === 0) {
        this.#join(reader.kind)
        return true
      }
    }
    return false
  }

  #join(kind: number): void {
    const sizeBytes = this.#pieces.reduce((sum, piece) => sum + piece.length, 0)
    const whole = new Uint8Array(sizeBytes)
    let at = 0
    for (const piece of this.#pieces) {
      whole.set(piece, at)
      at += piece.length
    }
    this.#pieces = []
    this.kind = kind
    this.bytes = whole
    this.view = new DataView(whole.buffer)
    this.offset = 0
    this.sizeBytes = sizeBytes
  }

  /** A copy of the control message that `next` found. It is not validated: both ends of a ring share one message type. */
  message(): Message {
    assert(this.kind === ringRecordKind.control, `expected a control message, found a record of kind ${this.kind}`)
    // TextDecoder does not accept shared memory.
    const bytes = this.content().slice()
    const jsonEnd = lengthBytes + this.view.getUint32(this.offset, true)
    const message = JSON.parse(fromUtf8.decode(bytes.subarray(lengthBytes, jsonEnd)))
    if (message.data === true) message.data = bytes.subarray(jsonEnd)
    return message
  }

  /** The current message's bytes from offset `from` on, without a copy. */
  content(from = 0): Uint8Array {
    return this.bytes.subarray(this.offset + from, this.offset + this.sizeBytes)
  }
}

function writeEntryHead(view: DataView, offset: number, index: number, term: number, kind: number): void {
  view.setFloat64(offset, index, true)
  view.setFloat64(offset + 8, term, true)
  view.setFloat64(offset + 16, kind, true)
}

const toUtf8 = new TextEncoder()
const fromUtf8 = new TextDecoder()

const lengthBytes = 4

/** Encodes a message between threads as a `control` record: JSON length, JSON, then the optional binary `data`. */
export function encodeControlMessage({ data, ...fields }: InterThreadMessage): Uint8Array {
  const json = toUtf8.encode(JSON.stringify(data === undefined ? fields : { ...fields, data: true }))
  const bytes = new Uint8Array(lengthBytes + json.length + (data?.length ?? 0))
  new DataView(bytes.buffer).setUint32(0, json.length, true)
  bytes.set(json, lengthBytes)
  if (data !== undefined) bytes.set(data, lengthBytes + json.length)
  return bytes
}
