/** A bump allocator for packet buffers and the kernel structures that point into them. Nothing is ever freed. */
import { iovecBytes, pollfdBytes } from './syscalls.ts'

export class SyscallBufferArena {
  readonly view: DataView
  /** The address of the first byte. */
  readonly base: number
  #used = 0

  constructor(bytes: Uint8Array, base: number) {
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    this.base = base
  }

  /** Allocates bytes, and returns their offset, aligned to 64. */
  take(bytes: number): number {
    const at = this.#used
    this.#used += (bytes + 63) & ~63
    if (this.#used > this.view.byteLength) throw new RangeError(`the arena has ${this.view.byteLength} bytes`)
    return at
  }

  /** Allocates an array of `struct pollfd` that waits for the same events on each descriptor. */
  takePollEntries(descriptors: readonly number[], events: number): number {
    const at = this.take(descriptors.length * pollfdBytes)
    for (const [index, descriptor] of descriptors.entries()) {
      this.view.setInt32(at + index * pollfdBytes, descriptor, true)
      this.view.setUint16(at + index * pollfdBytes + 4, events, true)
    }
    return at
  }

  /** Writes a memory address in the kernel's pointer format. */
  setPointer(at: number, address: number): void {
    this.view.setUint32(at, address, true)
    this.view.setUint32(at + 4, Math.floor(address / 0x100000000), true)
  }

  /** Writes a `struct iovec` for bytes of this arena. */
  setVector(at: number, offset: number, bytes: number): void {
    this.setPointer(at, this.base + offset)
    this.view.setUint32(at + 8, bytes, true)
  }

  vectorLength(at: number): number {
    return this.view.getUint32(at + 8, true)
  }
}

/** The offset of an entry in an array of `struct iovec`. */
export const iovecOffset = (start: number, index: number): number => start + index * iovecBytes
