/**
 * A queue of byte records between two threads (or two parts of one): one producer, one consumer, no lock. Records are
 * in one block of memory, in the order in which they were written. They never wrap around its end, so each can be read
 * in place. Positions are byte counts modulo 2^32.
 */
import { assert } from '@cluster/prelude'
import type { ThreadWaker } from './wake.ts'

/** The memory of one ring: a head of control words, then the records. Shared between threads or not. */
export type RingMemory = ArrayBuffer | SharedArrayBuffer

// The ring's read and write positions are on separate cache lines, because two threads update them concurrently.
const publishedWord = 0
const freedWord = 16
const producerWaitsWord = 32
const controlBytes = 256

/** A record begins with its length (4 bytes), kind (1), flags (1) and two unused bytes. It is padded to 8 bytes. */
const headBytes = 8
/** A padding record, which fills the end of the ring when the next record starts at the beginning. */
const skipKind = 0

/**
 * Once the ring is empty beyond this offset, a small record starts at the beginning again. The kernel provides a page at
 * its first use, so a ring then takes the memory of its longest backlog, and not of its capacity.
 */
const rewindOffset = 256 * 1024
const rewindRecordBytesMax = 16 * 1024

const padded = (sizeBytes: number): number => (sizeBytes + 7) & ~7

/**
 * Memory for a ring of the given capacity.
 *
 * @param capacityBytes a power of two from 4 KiB to 1 GiB
 */
export function createRingMemory(capacityBytes: number, kind: 'shared' | 'local'): RingMemory {
  assert(
    capacityBytes >= 4096 && capacityBytes <= 2 ** 30 && (capacityBytes & (capacityBytes - 1)) === 0,
    `a ring holds a power of two from 4096 to ${2 ** 30} bytes, found ${capacityBytes}`,
  )
  const sizeBytes = controlBytes + capacityBytes
  return kind === 'shared' ? new SharedArrayBuffer(sizeBytes) : new ArrayBuffer(sizeBytes)
}

/** The producer's end of a ring. `consumer` wakes the reading thread. */
export class RingWriter {
  /** The record area. `reserve` returns offsets into it. */
  readonly bytes: Uint8Array
  readonly view: DataView
  /** The size limit of a record: a quarter of the ring, so that it eventually fits wherever the previous one ended. */
  readonly recordSizeBytesMax: number
  readonly #control: Int32Array
  readonly #capacity: number
  readonly #consumer: ThreadWaker
  #position = 0
  #published = 0
  /** The position up to which the consumer has been woken. */
  #signalled = 0
  #freed = 0
  #isWaiting = false

  constructor(memory: RingMemory, consumer: ThreadWaker) {
    this.#control = new Int32Array(memory, 0, controlBytes / 4)
    this.bytes = new Uint8Array(memory, controlBytes)
    this.view = new DataView(memory, controlBytes)
    this.#capacity = this.bytes.length
    this.recordSizeBytesMax = this.#capacity / 4 - headBytes
    this.#consumer = consumer
  }

  /**
   * Reserves space for one record of at most `sizeBytes`.
   *
   * @returns its offset, or -1 if the ring is full; the producer is then woken when there is space again
   */
  reserve(sizeBytes: number): number {
    const needed = headBytes + padded(sizeBytes)
    const at = this.#position & (this.#capacity - 1)
    const untilEnd = this.#capacity - at
    const wraps = needed > untilEnd || (at >= rewindOffset && needed <= rewindRecordBytesMax && this.#isEmpty())
    const total = wraps ? untilEnd + needed : needed
    this.#isWaiting = false
    if (!this.#hasRoom(total)) return -1
    if (!wraps) return at + headBytes
    this.view.setUint32(at, untilEnd - headBytes, true)
    this.view.setUint32(at + 4, skipKind, true)
    this.#position = (this.#position + untilEnd) | 0
    return headBytes
  }

  #isEmpty(): boolean {
    return this.#position === this.#published && this.#position === Atomics.load(this.#control, freedWord)
  }

  #hasRoom(total: number): boolean {
    const limit = this.#capacity - total
    if (((this.#position - this.#freed) | 0) <= limit) return true
    this.#freed = Atomics.load(this.#control, freedWord)
    if (((this.#position - this.#freed) | 0) <= limit) return true
    // Set the flag, then check again. The consumer frees first and then reads the flag, so no wake-up is lost.
    Atomics.store(this.#control, producerWaitsWord, 1)
    this.#isWaiting = true
    this.#freed = Atomics.load(this.#control, freedWord)
    if (((this.#position - this.#freed) | 0) > limit) return false
    Atomics.store(this.#control, producerWaitsWord, 0)
    this.#isWaiting = false
    return true
  }

  /** Whether the consumer has freed space since `reserve` failed. Check it before sleeping. */
  hasRoomAgain(): boolean {
    return this.#isWaiting && Atomics.load(this.#control, producerWaitsWord) === 0
  }

  /** Ends the record begun by `reserve`, with its true size. The consumer sees it after `publish`. */
  commit(sizeBytes: number, kind: number, flags: number): void {
    const at = this.#position & (this.#capacity - 1)
    this.view.setUint32(at, sizeBytes, true)
    this.view.setUint32(at + 4, kind | (flags << 8), true)
    this.#position = (this.#position + headBytes + padded(sizeBytes)) | 0
  }

  /** Makes the committed records visible, and wakes the consumer, unless it has been woken for all of them. */
  publish(): void {
    if (this.#signalled === this.#position) return
    this.#signalled = this.#position
    this.publishQuietly()
    this.#consumer.signal()
  }

  /** Makes the committed records visible. The consumer reads them when it next wakes for another reason. */
  publishQuietly(): void {
    this.#published = this.#position
    Atomics.store(this.#control, publishedWord, this.#position)
  }
}

/** The consumer's end of a ring. `producer` wakes the writing thread when space becomes free. */
export class RingReader {
  readonly bytes: Uint8Array
  readonly view: DataView
  /** These fields describe the record that `next` found. `offset` points into `bytes`. */
  kind = 0
  flags = 0
  offset = 0
  sizeBytes = 0
  readonly #control: Int32Array
  readonly #mask: number
  readonly #producer: ThreadWaker
  #position = 0
  #published = 0
  #freed = 0

  constructor(memory: RingMemory, producer: ThreadWaker) {
    this.#control = new Int32Array(memory, 0, controlBytes / 4)
    this.bytes = new Uint8Array(memory, controlBytes)
    this.view = new DataView(memory, controlBytes)
    this.#mask = this.bytes.length - 1
    this.#producer = producer
  }

  /** Advances to the next record, or returns false if there is none yet. A record stays readable until released. */
  next(): boolean {
    for (;;) {
      if (this.#position === this.#published) {
        this.#published = Atomics.load(this.#control, publishedWord)
        if (this.#position === this.#published) return false
      }
      const at = this.#position & this.#mask
      const sizeBytes = this.view.getUint32(at, true)
      const word = this.view.getUint32(at + 4, true)
      this.#position = (this.#position + headBytes + padded(sizeBytes)) | 0
      if ((word & 0xff) === skipKind) continue
      this.kind = word & 0xff
      this.flags = (word >>> 8) & 0xff
      this.offset = at + headBytes
      this.sizeBytes = sizeBytes
      return true
    }
  }

  /** The bytes of the record that `next` found, in place. */
  record(): Uint8Array {
    return this.bytes.subarray(this.offset, this.offset + this.sizeBytes)
  }

  /** Whether there is a record to read. Check it before sleeping. */
  hasNext(): boolean {
    return this.#position !== Atomics.load(this.#control, publishedWord)
  }

  /** The position after the record that `next` found last. Pass it to `release`. */
  get position(): number {
    return this.#position
  }

  /** Frees all records before a position. They must not be read afterwards. */
  release(position: number): void {
    if (position === this.#freed) return
    this.#freed = position
    Atomics.store(this.#control, freedWord, position)
    if (Atomics.load(this.#control, producerWaitsWord) === 0) return
    if (Atomics.compareExchange(this.#control, producerWaitsWord, 1, 0) === 1) this.#producer.signal()
  }
}
