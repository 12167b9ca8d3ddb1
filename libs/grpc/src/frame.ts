/**
 * gRPC's length-prefixed messages: a one-byte compression flag, a four-byte length, then the message.
 * @see https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md
 */
import { GrpcError } from './errors.ts'

const headSize = 5

/** Adds the length prefix to an encoded message. */
export function encodeFrame(message: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(headSize + message.length)
  frame[0] = 0
  frame.writeUInt32BE(message.length, 1)
  frame.set(message, headSize)
  return frame
}

export type FrameReader = {
  /**
   * Returns the messages that this chunk completes, as views of the input.
   * @throws GrpcError `grpc/resource-exhausted` for a message above the size limit, `grpc/internal` for a compressed
   *   one
   */
  readonly read: (chunk: Buffer) => readonly Buffer[]
}

/** Splits a stream of arbitrary chunks into messages. */
export function createFrameReader(sizeBytesMax: number): FrameReader {
  let parts: Buffer[] = []
  let sizeBytes = 0
  let neededBytes = headSize
  return {
    read(chunk) {
      parts.push(chunk)
      sizeBytes += chunk.length
      // Concatenate only when a message is complete, to avoid quadratic copying.
      if (sizeBytes < neededBytes) return []
      const bytes = parts.length === 1 ? chunk : Buffer.concat(parts, sizeBytes)
      const messages: Buffer[] = []
      let at = 0
      neededBytes = headSize
      while (bytes.length - at >= headSize) {
        const length = bytes.readUInt32BE(at + 1)
        if (bytes[at] !== 0)
          throw new GrpcError('grpc/internal', 'the message is compressed, although nobody asked for that')
        if (length > sizeBytesMax) {
          const text = `the message has ${length} bytes, the limit is ${sizeBytesMax}`
          throw new GrpcError('grpc/resource-exhausted', text, { hint: 'ask for less at once' })
        }
        neededBytes = headSize + length
        if (bytes.length - at < neededBytes) break
        messages.push(bytes.subarray(at + headSize, at + neededBytes))
        at += neededBytes
        neededBytes = headSize
      }
      parts = at === bytes.length ? [] : [bytes.subarray(at)]
      sizeBytes = bytes.length - at
      return messages
    },
  }
}
