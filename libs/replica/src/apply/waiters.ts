/**
 * The pending proposals of this process and their callbacks, in a ring indexed by proposal number. Each keeps its
 * command, so that it need not be decoded when it commits.
 */
import type { ProposalFailure, SettledProposal } from '../replica.ts'

export type ProposalWaiter<Command, Outcome> = {
  readonly command: Command
  /** The cluster time at which the command was proposed. */
  readonly timeMs: number
  /** The command's size in memory, which counts toward the byte limit for pending proposals. */
  readonly valueBytes: number
  /** If set, `isGone` is polled, so that the proposal is cancelled when its client has disconnected. */
  readonly caller?: { readonly isGone: boolean } | undefined
  /** Undefined once the caller has been answered. After a timeout the command may still be applied. */
  settle: ((settled: SettledProposal<Outcome>) => void) | undefined
}

export class ProposalWaiters<Command, Outcome> {
  readonly #slots: (ProposalWaiter<Command, Outcome> | undefined)[]
  readonly #mask: number
  readonly #valueBytesMax: number
  readonly #onThrow: (error: unknown) => void
  #oldest = 0
  #next = 0
  #valueBytes = 0

  /**
   * @param countMax a power of two
   * @param valueBytesMax the limit for the sum of `valueBytes`
   * @param onThrow called when a callback throws; the other callbacks still run
   */
  constructor(countMax: number, valueBytesMax: number, onThrow: (error: unknown) => void) {
    this.#valueBytesMax = valueBytesMax
    this.#onThrow = onThrow
    this.#slots = new Array<ProposalWaiter<Command, Outcome> | undefined>(countMax).fill(undefined)
    this.#mask = countMax - 1
  }

  get count(): number {
    return (this.#next - this.#oldest) >>> 0
  }

  get isFull(): boolean {
    return this.count > this.#mask || this.#valueBytes >= this.#valueBytesMax
  }

  /** The number that the next proposal gets. */
  get nextNumber(): number {
    return this.#next
  }

  /** Adds a pending proposal. Must not be called when the queue is full. */
  add(waiter: ProposalWaiter<Command, Outcome>): void {
    this.#slots[this.#next & this.#mask] = waiter
    this.#valueBytes += waiter.valueBytes
    this.#next = (this.#next + 1) >>> 0
  }

  at(number: number): ProposalWaiter<Command, Outcome> | undefined {
    return this.#slots[number & this.#mask]
  }

  /** Removes and returns a committed proposal. Proposals commit in order, so older pending ones are failed. */
  take(number: number): ProposalWaiter<Command, Outcome> | undefined {
    while (this.#oldest !== number && this.count > 0) this.#drop('timeout-leader-lost')
    const waiter = this.#clear(number)
    this.#oldest = (this.#oldest + 1) >>> 0
    this.#passGaps()
    return waiter
  }

  /** Removes and fails one pending proposal, by its sequence number, at any position in the queue. */
  withdraw(number: number, failure: ProposalFailure): void {
    const waiter = this.#clear(number)
    this.#passGaps()
    this.tell(waiter, { kind: 'failed', failure })
  }

  /** Calls a waiter's callback, at most once. An exception goes to `onThrow`. */
  tell(waiter: ProposalWaiter<Command, Outcome> | undefined, settled: SettledProposal<Outcome>): void {
    const settle = waiter?.settle
    if (waiter === undefined || settle === undefined) return
    waiter.settle = undefined
    try {
      settle(settled)
    } catch (error) {
      this.#onThrow(error)
    }
  }

  #clear(number: number): ProposalWaiter<Command, Outcome> | undefined {
    const slot = number & this.#mask
    const waiter = this.#slots[slot]
    this.#slots[slot] = undefined
    if (waiter !== undefined) this.#valueBytes -= waiter.valueBytes
    return waiter
  }

  /** Skips cancelled proposals, so that `#oldest` always points at a pending one. */
  #passGaps(): void {
    while (this.#oldest !== this.#next && this.#slots[this.#oldest & this.#mask] === undefined) {
      this.#oldest = (this.#oldest + 1) >>> 0
    }
  }

  #drop(failure: ProposalFailure): void {
    const waiter = this.#clear(this.#oldest)
    this.#oldest = (this.#oldest + 1) >>> 0
    this.tell(waiter, { kind: 'failed', failure })
  }

  /** The time of the oldest pending proposal, if there is one. */
  get oldestTimeMs(): number | undefined {
    return this.count === 0 ? undefined : this.at(this.#oldest)?.timeMs
  }

  /** The number of the first proposal that was made after `timeMs`; `nextNumber` if there is none. */
  firstAfter(timeMs: number): number {
    let number = this.#oldest
    while (number !== this.#next && (this.at(number)?.timeMs ?? timeMs) <= timeMs) number = (number + 1) >>> 0
    return number
  }

  /** Times out the proposals made up to `timeMs`. Their commands are kept, because a leader may still commit them. */
  expire(timeMs: number): void {
    const end = this.firstAfter(timeMs)
    for (let number = this.#oldest; number !== end; number = (number + 1) >>> 0)
      this.tell(this.at(number), { kind: 'failed', failure: 'timeout' })
  }

  /** Calls back with the number of each proposal made up to `timeMs` whose client has disconnected. */
  forEachGone(timeMs: number, each: (number: number) => void): void {
    const end = this.firstAfter(timeMs)
    for (let number = this.#oldest; number !== end; number = (number + 1) >>> 0)
      if (this.at(number)?.caller?.isGone) each(number)
  }

  /** Fails and removes all pending proposals. */
  failAll(failure: ProposalFailure): void {
    while (this.count > 0) this.#drop(failure)
  }
}
