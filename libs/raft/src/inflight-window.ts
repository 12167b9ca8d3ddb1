/**
 * Flow control for one follower: a ring of unacknowledged appends, limited by count and bytes (docs/rules/raft.md
 * §3.3).
 */
export class InflightWindow {
  readonly #countMax: number
  readonly #bytesMax: number
  /** The last index of each message, and its bytes. */
  readonly #ends: number[] = []
  readonly #sizes: number[] = []
  #oldest = 0
  #count = 0
  #bytes = 0

  constructor(countMax: number, bytesMax: number) {
    this.#countMax = countMax
    this.#bytesMax = bytesMax
  }

  get isFull(): boolean {
    return this.#count >= this.#countMax || (this.#count > 0 && this.#bytes >= this.#bytesMax)
  }

  add(end: number, bytes: number): void {
    const slot = (this.#oldest + this.#count) % this.#countMax
    this.#ends[slot] = end
    this.#sizes[slot] = bytes
    this.#count += 1
    this.#bytes += bytes
  }

  /** Frees all appends up to `index`. Acknowledgements are cumulative, so a lost one does no harm. */
  freeTo(index: number): void {
    while (this.#count > 0 && (this.#ends[this.#oldest] ?? 0) <= index) {
      this.#bytes -= this.#sizes[this.#oldest] ?? 0
      this.#oldest = (this.#oldest + 1) % this.#countMax
      this.#count -= 1
    }
  }

  clear(): void {
    this.#oldest = 0
    this.#count = 0
    this.#bytes = 0
  }
}
