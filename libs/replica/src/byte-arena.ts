/**
 * An arena that copies many small byte arrays into a few large blocks, because an `ArrayBuffer` for each would cost
 * more than the copy. A block is freed only when all its copies are unreferenced, so use one arena for data of similar
 * lifetime.
 */
const blockBytes = 256 * 1024

export class ByteArena {
  #block = new Uint8Array(0)
  #at = 0

  copy(piece: Uint8Array): Uint8Array {
    const { length } = piece
    // Not `slice`, which does not copy a `Buffer`.
    if (length > blockBytes / 4) return new Uint8Array(piece)
    if (this.#at + length > this.#block.length) {
      this.#block = new Uint8Array(blockBytes)
      this.#at = 0
    }
    const copy = new Uint8Array(this.#block.buffer, this.#at, length)
    copy.set(piece)
    this.#at += length
    return copy
  }
}
