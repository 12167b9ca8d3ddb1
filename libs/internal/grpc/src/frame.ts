/**
 * gRPC's length-prefixed messages: a one-byte compression flag, a four-byte length, then the message.
 * @see https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md
 */
import { GrpcError } from './errors.ts'

const headSize = 5
const nothing: Buffer = Buffer.alloc(0)

/** The length prefix of a message that is written separately. */
export function encodeFrameHead(length: number): Buffer {
  const head = Buffer.alloc(headSize)
  head.writeUInt32BE(length, 1)
  return head
}

/** Adds the length prefix to an encoded message. */
export function encodeFrame(message: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(headSize + message.length)
  frame[0] = 0
  frame.writeUInt32BE(message.length, 1)
  frame.set(message, headSize)
  return frame
}

/** Splits a stream of arbitrary chunks into messages. */
export class FrameReader {
  readonly #sizeBytesMax: number
  /** The start of an incomplete frame. It is a copy, because a view of one byte would keep a whole network buffer alive. */
  #held = nothing
  #heldLength = 0
  #neededBytes = headSize

  constructor(sizeBytesMax: number) {
    this.#sizeBytesMax = sizeBytesMax
  }

  /** The memory that an incomplete message takes. */
  get heldBytes(): number {
    return this.#held.length
  }

  /**
   * Returns the messages that this chunk completes, as views of the input.
   * @throws GrpcError `grpc/resource-exhausted` for a message above the size limit, `grpc/internal` for a compressed
   *   one
   */
  read(chunk: Buffer): readonly Buffer[] {
    const bytes = this.#heldLength === 0 ? chunk : this.#hold(chunk)
    if (this.#heldLength > 0 && this.#heldLength < this.#neededBytes) return []
    this.#held = nothing
    this.#heldLength = 0
    const messages: Buffer[] = []
    let at = 0
    this.#neededBytes = headSize
    while (bytes.length - at >= headSize) {
      const length = bytes.readUInt32BE(at + 1)
      if (bytes[at] !== 0) throw new GrpcError('grpc/internal', 'the message is compressed, which was not negotiated')
      if (length > this.#sizeBytesMax) throw tooLarge(length, this.#sizeBytesMax)
      this.#neededBytes = headSize + length
      if (bytes.length - at < this.#neededBytes) break
      messages.push(bytes.subarray(at + headSize, at + this.#neededBytes))
      at += this.#neededBytes
      this.#neededBytes = headSize
    }
    if (at < bytes.length) this.#hold(bytes.subarray(at))
    return messages
  }

  #hold(chunk: Buffer): Buffer {
    const length = this.#heldLength + chunk.length
    if (length > this.#held.length) {
      const grown = Buffer.allocUnsafe(Math.max(length, Math.min(this.#neededBytes, 4 * length)))
      this.#held.copy(grown, 0, 0, this.#heldLength)
      this.#held = grown
    }
    chunk.copy(this.#held, this.#heldLength)
    this.#heldLength = length
    return this.#held.subarray(0, length)
  }
}

const tooLarge = (length: number, sizeBytesMax: number): GrpcError =>
  new GrpcError('grpc/resource-exhausted', `the message has ${length} bytes, the limit is ${sizeBytesMax}`, {
    hint: 'ask for less at once',
    // The text of gRPC's own libraries, which clients look for.
    details: `grpc: received message larger than max (${length} vs. ${sizeBytesMax})`,
  })
