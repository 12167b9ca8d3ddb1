/** Unsigned LEB128 varints: seven bits per byte, least significant first, with the top bit as continuation flag. */

import type { ByteString, Latin1Codec } from '@cluster/prelude'
import { assert } from '@cluster/prelude'

/** A 53-bit number needs eight bytes. */
export const varintBytesMax = 8

/** Writes a number from 0 to 2⁵³ − 1 and returns the end offset. */
export function writeVarint(bytes: Uint8Array, value: number, at: number): number {
  assert(value >= 0 && value <= Number.MAX_SAFE_INTEGER, 'a number in a command is from 0 to 2^53 - 1')
  let left = value
  let end = at
  while (left >= 0x8000_0000) {
    bytes[end++] = (left % 0x80) | 0x80
    left = Math.floor(left / 0x80)
  }
  while (left >= 0x80) {
    bytes[end++] = (left & 0x7f) | 0x80
    left >>>= 7
  }
  bytes[end++] = left
  return end
}

/** A sequential reader. Reading past the end or an oversized varint sets `isBroken` instead of throwing. */
export class ByteReader {
  readonly bytes: Uint8Array
  at: number
  isBroken = false
  #view: DataView | undefined

  constructor(bytes: Uint8Array, at: number) {
    this.bytes = bytes
    this.at = at
  }

  get left(): number {
    return this.bytes.length - this.at
  }

  byte(): number {
    const byte = this.bytes[this.at++]
    if (byte === undefined) this.isBroken = true
    return byte ?? 0
  }

  varint(): number {
    let value = 0
    let scale = 1
    for (let i = 0; i < varintBytesMax; i++) {
      const byte = this.byte()
      value += (byte & 0x7f) * scale
      if (byte < 0x80) {
        if (value > Number.MAX_SAFE_INTEGER) this.isBroken = true
        return value
      }
      scale *= 0x80
    }
    this.isBroken = true
    return 0
  }

  /** A signed 64-bit integer, as protobuf encodes it. */
  int64(): bigint {
    let value = 0n
    for (let shift = 0n; shift < 70n; shift += 7n) {
      const byte = this.byte()
      value |= BigInt(byte & 0x7f) << shift
      if (byte < 0x80) return BigInt.asIntN(64, value)
    }
    this.isBroken = true
    return 0n
  }

  /** A view of bytes that follow their length. */
  lengthPrefixed(): Uint8Array {
    const start = this.skip(this.varint())
    return this.bytes.subarray(start, this.at)
  }

  /** A byte string that follows its length. */
  byteString(codec: Latin1Codec): ByteString {
    const start = this.skip(this.varint())
    return codec.latin1Slice(this.bytes, start, this.at)
  }

  float(): number {
    if (this.left < 8) {
      this.isBroken = true
      return 0
    }
    this.#view ??= new DataView(this.bytes.buffer, this.bytes.byteOffset, this.bytes.byteLength)
    const value = this.#view.getFloat64(this.at, true)
    this.at += 8
    return value
  }

  /** Skips `count` bytes and returns the offset at which they start. */
  skip(count: number): number {
    const start = this.at
    if (count > this.left) this.isBroken = true
    else this.at += count
    return start
  }
}

/** Writes what {@link ByteReader} reads. The caller provides enough room. */
export class ByteWriter {
  readonly bytes: Uint8Array
  at: number

  constructor(bytes: Uint8Array, at: number) {
    this.bytes = bytes
    this.at = at
  }

  byte(value: number): this {
    this.bytes[this.at++] = value
    return this
  }

  varint(value: number): this {
    this.at = writeVarint(this.bytes, value, this.at)
    return this
  }

  int64(value: bigint): this {
    let left = BigInt.asUintN(64, value)
    for (; left >= 0x80n; left >>= 7n) this.byte(Number(left & 0x7fn) | 0x80)
    return this.byte(Number(left))
  }

  lengthPrefixed(value: Uint8Array): this {
    this.varint(value.length)
    this.bytes.set(value, this.at)
    this.at += value.length
    return this
  }

  byteString(value: ByteString, codec: Latin1Codec): this {
    this.varint(value.length)
    codec.latin1Write(this.bytes, value, this.at)
    this.at += value.length
    return this
  }
}
