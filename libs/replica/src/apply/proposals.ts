/**
 * Puts commands into the ring of proposals, in order, and returns each result to the caller who waits for it. If the
 * ring is full, commands wait here; if they wait for too long, they fail.
 */
import { assert, describeError, type Logger } from '@cluster/prelude'
import { entryDataHeadBytes, writeEntryDataHead } from '../entry.ts'
import type { ProposalFailure, Settled } from '../replica.ts'
import type { InPlaceCodec } from '../state-machine.ts'
import type { Pipeline } from '../threads/pipeline.ts'
import { recordKind } from '../threads/records.ts'
import type { Timers } from '../timers.ts'
import { type Waiter, Waiters } from './waiters.ts'

/** Beyond either, a proposal fails with `too-many`. */
export type WaitingLimits = {
  /** A power of two. */
  readonly waitingWritesMax: number
  readonly waitingBytesMax: number
}

export type ProposalsOptions<Command> = {
  readonly limits: WaitingLimits
  readonly pipeline: Pick<Pipeline, 'proposals' | 'sender' | 'origin' | 'withdrawBefore'>
  readonly codec: InPlaceCodec<Command>
  readonly timers: Timers
  readonly log: Logger
  /** The store's time. */
  readonly nowMs: () => number
  /** The data of an entry at most: less than a segment of the log. */
  readonly entryBytesMax: number
  /** How long a proposal waits at most for its commit. */
  readonly timeoutMs: number
  /** Told twice a second while a proposal has waited for more than `slowSeconds`. */
  readonly onSlow: () => void
  /** Told of each proposal that is given back before it is in the log. */
  readonly onFailed: (failure: ProposalFailure) => void
}

export const slowSeconds = 1
const sweepMs = 500

export class Proposals<Command, Outcome> {
  readonly #options: ProposalsOptions<Command>
  readonly #waiters: Waiters<Command, Outcome>
  /** The first that is not in the ring yet. */
  #unwritten = 0
  #writtenBytes = 0
  #cancelSweep: (() => void) | undefined

  constructor(options: ProposalsOptions<Command>) {
    this.#options = options
    this.#waiters = new Waiters(options.limits.waitingWritesMax, options.limits.waitingBytesMax, (error) =>
      options.log.error('a caller failed on the result of its write', {
        reason: describeError(error).join('; '),
      }),
    )
  }

  /** How many wait for the log. */
  get count(): number {
    return this.#waiters.count
  }

  /** Puts a command on its way. Must be followed by `publish` in this turn of the loop or the next. */
  add(command: Command, settle: (settled: Settled<Outcome>) => void): void {
    if (this.#waiters.isFull) {
      this.refuse(settle, 'too-many')
      return
    }
    const number = this.#waiters.nextNumber
    const { codec, nowMs } = this.#options
    this.#waiters.add({ command, timeMs: nowMs(), valueBytes: codec.heldBytesOf(command), settle })
    // In order: as long as an older one waits for room, this one does too.
    if (this.#unwritten === number) this.#writeNext()
    if (this.#cancelSweep === undefined) this.#sweepLater()
  }

  /** Gives a command back that never was on its way. */
  refuse(settle: (settled: Settled<Outcome>) => void, failure: ProposalFailure): void {
    this.#options.onFailed(failure)
    settle({ kind: 'failed', failure })
  }

  /** Writes what found no room earlier. */
  writeWaiting(): void {
    const { sender } = this.#options.pipeline
    if (sender.isBusy && !sender.resume()) return
    while (this.#unwritten !== this.#waiters.nextNumber && this.#writeNext()) {
      // As long as there is room.
    }
  }

  /** Lets the log see what was written. */
  publish(): void {
    this.#options.pipeline.proposals.publish()
  }

  /** Who waits for a proposal that was committed. */
  take(number: number): Waiter<Command, Outcome> {
    const waiter = this.#waiters.take(number)
    assert(waiter !== undefined, 'what is committed was proposed')
    return waiter
  }

  /** Nobody will ever say what became of the proposals up to this one. */
  giveUp(number: number): void {
    this.#waiters.tell(this.#waiters.take(number), { kind: 'failed', failure: 'timeout-leader-lost' })
  }

  /** Tells whoever waits, once. */
  tell(waiter: Waiter<Command, Outcome>, settled: Settled<Outcome>): void {
    this.#waiters.tell(waiter, settled)
  }

  /** Bytes of entries written since the last call. */
  takeWrittenBytes(): number {
    const bytes = this.#writtenBytes
    this.#writtenBytes = 0
    return bytes
  }

  /** Tells everybody that the store has ended. */
  end(): void {
    this.#cancelSweep?.()
    this.#options.pipeline.withdrawBefore(this.#waiters.nextNumber)
    this.#waiters.failAll('stopped')
  }

  /** Puts the first proposal that is not in the ring yet into it, or gives it back to its asker. False: no room now. */
  #writeNext(): boolean {
    const { codec, entryBytesMax, log, onFailed } = this.#options
    const number = this.#unwritten
    const waiter = this.#waiters.at(number)
    assert(waiter !== undefined, 'what is not in the log yet is still waited for')
    let failure: ProposalFailure | undefined
    try {
      const sizeMax = entryDataHeadBytes + codec.encodedSizeMax(waiter.command)
      assert(sizeMax > 0, 'what is written has a size')
      if (sizeMax > entryBytesMax) failure = 'too-large'
      else if (!this.#write(number, waiter, sizeMax)) return false
    } catch (error) {
      // The ring has nothing of it: only what is whole is committed there.
      failure = 'not-encodable'
      log.error('a write was refused: it cannot be encoded', { reason: describeError(error).join('; ') })
    }
    this.#unwritten = (number + 1) >>> 0
    if (failure !== undefined) {
      onFailed(failure)
      this.#waiters.withdraw(number, failure)
    }
    return true
  }

  #write(number: number, { command, timeMs }: Waiter<Command, Outcome>, sizeMax: number): boolean {
    const { codec, pipeline } = this.#options
    const { proposals, sender, origin } = pipeline
    if (sender.isBusy && !sender.resume()) return false
    if (sizeMax > proposals.recordSizeBytesMax) {
      const data = new Uint8Array(sizeMax)
      writeEntryDataHead(new DataView(data.buffer), 0, origin, number, timeMs)
      const end = codec.encode(command, data, entryDataHeadBytes)
      this.#writtenBytes += end
      return sender.send(recordKind.proposal, data.subarray(0, end))
    }
    const offset = proposals.reserve(sizeMax)
    if (offset === -1) return false
    writeEntryDataHead(proposals.view, offset, origin, number, timeMs)
    const end = codec.encode(command, proposals.bytes, offset + entryDataHeadBytes)
    this.#writtenBytes += end - offset
    proposals.commit(end - offset, recordKind.proposal, 0)
    return true
  }

  #sweepLater(): void {
    const { pipeline, timers, nowMs, timeoutMs, onSlow } = this.#options
    this.#cancelSweep = timers.after(sweepMs, () => {
      this.#cancelSweep = undefined
      const cutoffMs = nowMs() - timeoutMs
      // In this order: once a caller knows of the timeout, its proposal must not be forwarded.
      pipeline.withdrawBefore(this.#waiters.firstAfter(cutoffMs))
      this.#waiters.expire(cutoffMs)
      const { oldestTimeMs } = this.#waiters
      if (oldestTimeMs === undefined) return
      if (nowMs() - oldestTimeMs > slowSeconds * 1000) onSlow()
      this.#sweepLater()
    })
  }
}
