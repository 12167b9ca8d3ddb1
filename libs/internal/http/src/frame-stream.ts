/** One-way framing on a socket: each frame is a 4-byte little-endian length followed by its content. */
import type { Duplex } from 'node:stream'

/** The sending end of a one-way stream of length-prefixed frames. */
export interface FrameSender {
  /**
   * Sends the pieces as one frame. Returns false, and sends nothing, if the stream is closed or its write buffer is
   * full. The pieces must not change before the next tick.
   */
  readonly send: (pieces: readonly Uint8Array[]) => boolean
  readonly close: () => void
}

/** Frames are dropped while more than this is buffered, because the receiver is not reading. */
const waitingBytesMax = 64 * 1024 * 1024
const lengthBytes = 4
/** The largest initial buffer for a frame that arrives in several reads. */
const firstBytes = 1024 * 1024

export function createFrameSender(socket: Duplex): FrameSender {
  /** Frames queued in this event-loop tick. They are sent in one write, which is cheaper than one per frame. */
  let queued: Uint8Array[] = []
  let queuedBytes = 0
  const flush = (): void => {
    const bytes = Buffer.concat(queued, queuedBytes)
    queued = []
    queuedBytes = 0
    if (socket.writable) socket.write(bytes)
  }
  return {
    send: (pieces) => {
      if (socket.destroyed || !socket.writable || socket.writableLength + queuedBytes > waitingBytesMax) return false
      if (queued.length === 0) process.nextTick(flush)
      const length = Buffer.allocUnsafe(lengthBytes)
      queued.push(length)
      let frameBytes = 0
      for (const piece of pieces) {
        queued.push(piece)
        frameBytes += piece.length
      }
      length.writeUInt32LE(frameBytes)
      queuedBytes += lengthBytes + frameBytes
      return true
    },
    close: () => {
      socket.destroy()
    },
  }
}

/** Splits the bytes from a socket into frames. */
export class FrameReader {
  readonly #onFrame: (frame: Uint8Array) => void
  readonly #frameBytesMax: number
  readonly #length = Buffer.alloc(lengthBytes)
  #lengthAt = 0
  /** The buffer of an incomplete frame. It grows as data arrives, so a false length prefix cannot take much memory. */
  #frame: Uint8Array | undefined
  #frameAt = 0
  #frameBytes = 0

  constructor(frameBytesMax: number, onFrame: (frame: Uint8Array) => void) {
    this.#frameBytesMax = frameBytesMax
    this.#onFrame = onFrame
  }

  /** Consumes a chunk. Returns false if a frame exceeds the size limit; the stream is then unusable. */
  take(chunk: Uint8Array): boolean {
    let at = 0
    while (at < chunk.length) {
      if (this.#frame !== undefined) {
        at = this.#fill(this.#frame, chunk, at)
        continue
      }
      while (this.#lengthAt < lengthBytes && at < chunk.length) {
        this.#length[this.#lengthAt] = chunk[at] ?? 0
        this.#lengthAt += 1
        at += 1
      }
      if (this.#lengthAt < lengthBytes) return true
      this.#lengthAt = 0
      const length = this.#length.readUInt32LE()
      if (length > this.#frameBytesMax) return false
      if (at + length <= chunk.length) {
        this.#onFrame(chunk.subarray(at, at + length))
        at += length
      } else {
        this.#frame = new Uint8Array(Math.min(length, firstBytes))
        this.#frameAt = 0
        this.#frameBytes = length
      }
    }
    return true
  }

  #fill(frame: Uint8Array, chunk: Uint8Array, from: number): number {
    const piece = chunk.subarray(from, from + this.#frameBytes - this.#frameAt)
    const end = this.#frameAt + piece.length
    let grown = frame
    if (end > frame.length) {
      grown = new Uint8Array(Math.min(this.#frameBytes, Math.max(end, 2 * frame.length)))
      grown.set(frame)
    }
    grown.set(piece, this.#frameAt)
    this.#frameAt = end
    this.#frame = end < this.#frameBytes ? grown : undefined
    if (end === this.#frameBytes) this.#onFrame(grown)
    return from + piece.length
  }
}
