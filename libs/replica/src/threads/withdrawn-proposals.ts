/**
 * One flag per pending proposal, in shared memory. The apply thread sets it when the caller has gone, and the consensus
 * thread reads it before each send. Unlike a message, a flag takes effect at once.
 */

/** The limit for pending proposals, and a power of two. Proposal numbers wrap around it. */
export const cancelledProposalFlagsMax = 65_536

export class CancelledProposalFlags {
  readonly #flags: Uint8Array

  constructor(memory: SharedArrayBuffer) {
    this.#flags = new Uint8Array(memory)
  }

  /** Clears a new proposal's cancellation flag. Publishing the proposal makes this visible to the other thread. */
  clear(number: number): void {
    this.#flags[number & (cancelledProposalFlagsMax - 1)] = 0
  }

  add(number: number): void {
    Atomics.store(this.#flags, number & (cancelledProposalFlagsMax - 1), 1)
  }

  has(number: number): boolean {
    return Atomics.load(this.#flags, number & (cancelledProposalFlagsMax - 1)) === 1
  }
}
