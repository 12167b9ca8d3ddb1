/**
 * Copies of many small pieces of bytes, in a few large blocks: an `ArrayBuffer` for each piece would cost more than the
 * copy. A block is freed when nobody uses any of its pieces; so keep pieces that live equally long.
 */
const blockBytes = 256 * 1024

export class Blocks {
  #block = new Uint8Array(0)
  #at = 0

  copy(piece: Uint8Array): Uint8Array {
    const { length } = piece
    if (length > blockBytes / 4) return piece.slice()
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
