/**
 * Encodes commands into the ring to the consensus thread, in order, and routes each result to its caller. Commands
 * queue here while the ring is full, and are withdrawn when they time out or their caller has gone.
 */
import { assert, describeError } from '@cluster/prelude'
import { entryHeaderBytes, writeEntryHeader } from '../entry.ts'
import type { ProposalCancellation, ProposalFailure, SettledProposal } from '../replica.ts'
import type { ZeroCopyCommandCodec } from '../state-machine.ts'
import { ringRecordKind } from '../threads/records.ts'
import { cancelledProposalFlagsMax } from '../threads/withdrawn-proposals.ts'
import type { ApplyThreadDeps } from './context.ts'
import { EventLoopStallDetector } from './stall-detector.ts'
import { type ProposalWaiter, ProposalWaiters } from './waiters.ts'

export type ProposalQueueOptions<Command> = ApplyThreadDeps & {
  readonly codec: ZeroCopyCommandCodec<Command>
  /** Called repeatedly while a proposal has waited for more than `slowProposalSeconds`. */
  readonly onSlow: () => void
  /** Called for each proposal that is refused before it reaches the log. */
  readonly onFailed: (failure: ProposalFailure) => void
}

export const slowProposalSeconds = 1
const sweepMs = 100
/** After the event loop was blocked, proposals wait this long, so that clients that hung up are noticed first. */
const holdMs = 20

export class ProposalQueue<Command, Outcome> {
  readonly #options: ProposalQueueOptions<Command>
  readonly #waiters: ProposalWaiters<Command, Outcome>
  /** The sequence number of the first proposal that is not yet in the ring buffer to the consensus thread. */
  #unwritten = 0
  #writtenBytes = 0
  readonly #stalls = new EventLoopStallDetector()
  /** The number of the first proposal of each batch that is held after a stall, oldest first. */
  readonly #heldFrom: number[] = []
  /** Whether the newest held batch still takes proposals. */
  #isBatchOpen = false
  #cancelSweep: (() => void) | undefined

  constructor(options: ProposalQueueOptions<Command>) {
    const { waitingWritesMax, waitingBytesMax } = options.waitingLimits
    assert(waitingWritesMax <= cancelledProposalFlagsMax, 'each pending proposal has its own flag')
    this.#options = options
    this.#waiters = new ProposalWaiters(waitingWritesMax, waitingBytesMax, (error) =>
      options.log.error('the callback of a write threw', { reason: describeError(error).join('; ') }),
    )
  }

  /** The number of pending proposals. */
  get count(): number {
    return this.#waiters.count
  }

  /** Queues a command. Call `publish` in this event loop turn or the next, so that the consensus thread sees it. */
  add(command: Command, settle: (settled: SettledProposal<Outcome>) => void, caller?: ProposalCancellation): void {
    const isSignal = caller !== undefined && 'aborted' in caller
    if (this.#waiters.isFull || (isSignal && caller.aborted)) {
      this.refuse(settle, this.#waiters.isFull ? 'too-many' : 'aborted')
      return
    }
    const number = this.#waiters.nextNumber
    const { codec, time, pipeline } = this.#options
    const polled = isSignal ? undefined : caller
    const waiter = { command, timeMs: time.nowMs(), valueBytes: codec.heldBytesOf(command), caller: polled, settle }
    this.#waiters.add(waiter)
    pipeline.withdrawn.clear(number)
    if (isSignal) this.#withdrawOnAbort(number, waiter, caller)
    if (polled !== undefined && !this.#isBatchOpen && this.#stalls.hasJustStalled(waiter.timeMs)) this.#hold(number)
    // To keep the order, a proposal is not written while an older one waits for space in the ring.
    if (this.#unwritten === number && this.#heldFrom.length === 0) this.#writeNext()
    if (this.#cancelSweep === undefined) this.#sweepLater()
  }

  /** Fails a command that was never queued. */
  refuse(settle: (settled: SettledProposal<Outcome>) => void, failure: ProposalFailure): void {
    this.#options.onFailed(failure)
    settle({ kind: 'failed', failure })
  }

  /** Writes the proposals that did not fit into the ring earlier. */
  writeWaiting(): void {
    const { sender } = this.#options.pipeline
    if (sender.isBusy && !sender.resume()) return
    while (this.#unwritten !== (this.#heldFrom[0] ?? this.#waiters.nextNumber) && this.#writeNext()) {
      // `#writeNext` in the loop condition writes each proposal.
    }
  }

  /** Makes the written proposals visible to the consensus thread. */
  publish(): void {
    this.#options.pipeline.proposals.publish()
  }

  /** Removes a committed proposal from the pending queue, and returns its command and callback. */
  take(number: number): ProposalWaiter<Command, Outcome> {
    const waiter = this.#waiters.take(number)
    assert(waiter !== undefined, 'what is committed was proposed')
    return waiter
  }

  /** Fails the proposals up to this sequence number, which the consensus thread has stopped tracking. */
  giveUp(number: number): void {
    this.#waiters.tell(this.#waiters.take(number), { kind: 'failed', failure: 'timeout-leader-lost' })
  }

  /** Fails a cancelled proposal, which the consensus thread has dropped. */
  dropWithdrawn(number: number): void {
    this.#waiters.withdraw(number, 'aborted')
  }

  /** Drives the detection of event loop stalls. Call it once a second. */
  tick(): void {
    this.#stalls.tick(this.#options.time.nowMs())
  }

  /** Passes the result to a proposal's callback, unless that has been called already. */
  tell(waiter: ProposalWaiter<Command, Outcome>, settled: SettledProposal<Outcome>): void {
    this.#waiters.tell(waiter, settled)
  }

  /** Bytes of entries written since the last call. */
  takeWrittenBytes(): number {
    const bytes = this.#writtenBytes
    this.#writtenBytes = 0
    return bytes
  }

  /** Fails all pending proposals with `stopped`. */
  end(): void {
    this.#cancelSweep?.()
    this.#options.pipeline.withdrawBefore(this.#waiters.nextNumber)
    this.#unwritten = this.#waiters.nextNumber
    this.#heldFrom.length = 0
    this.#waiters.failAll('stopped')
  }

  /** Cancels the proposal when the signal fires, and only then notifies its caller. */
  #withdrawOnAbort(number: number, waiter: ProposalWaiter<Command, Outcome>, signal: AbortSignal): void {
    const { settle } = waiter
    const onAbort = (): void => {
      this.#options.pipeline.withdrawn.add(number)
      this.tell(waiter, { kind: 'failed', failure: 'aborted' })
    }
    signal.addEventListener('abort', onAbort, { once: true })
    waiter.settle = (settled) => {
      signal.removeEventListener('abort', onAbort)
      settle?.(settled)
    }
  }

  /**
   * Stops sending the proposals of disconnected clients to the leader. They are not failed yet, because a client that
   * only half-closed its socket can still receive the answer.
   */
  #withdrawGone(madeUntilMs: number): void {
    this.#waiters.forEachGone(madeUntilMs, (number) => this.#options.pipeline.withdrawn.add(number))
  }

  /**
   * Delays a batch of proposals after an event loop stall, so that clients that disconnected meanwhile are noticed first.
   * A proposal that comes during the batch's last turns starts the next batch, because its socket is read only later.
   */
  #hold(first: number): void {
    const { timers } = this.#options
    const release = (): void => {
      this.#heldFrom.shift()
      this.#withdrawGone(Number.POSITIVE_INFINITY)
      this.writeWaiting()
      this.publish()
    }
    this.#heldFrom.push(first)
    this.#isBatchOpen = true
    timers.after(holdMs, () => {
      this.#isBatchOpen = false
      timers.nextTurn(() => timers.nextTurn(release))
    })
  }

  /** Writes the next proposal into the ring, or fails it if it cannot be encoded. Returns false if the ring is full. */
  #writeNext(): boolean {
    const { codec, entryBytesMax, log, onFailed } = this.#options
    const number = this.#unwritten
    const waiter = this.#waiters.at(number)
    assert(waiter !== undefined, 'what is not in the log yet is still waited for')
    let failure: ProposalFailure | undefined
    try {
      const sizeMax = entryHeaderBytes + codec.encodedSizeMax(waiter.command)
      assert(sizeMax > 0, 'what is written has a size')
      if (sizeMax > entryBytesMax) failure = 'too-large'
      else if (!this.#write(number, waiter, sizeMax)) return false
    } catch (error) {
      // A failed encoding leaves nothing in the ring buffer, because the reserved space was not committed.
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

  #write(number: number, { command, timeMs }: ProposalWaiter<Command, Outcome>, sizeMax: number): boolean {
    const { codec, pipeline } = this.#options
    const { proposals, sender, origin } = pipeline
    if (sender.isBusy && !sender.resume()) return false
    if (sizeMax > proposals.recordSizeBytesMax) {
      const data = new Uint8Array(sizeMax)
      writeEntryHeader(new DataView(data.buffer), 0, origin, number, timeMs)
      const end = codec.encode(command, data, entryHeaderBytes)
      this.#writtenBytes += end
      return sender.send(ringRecordKind.proposal, data.subarray(0, end))
    }
    const offset = proposals.reserve(sizeMax)
    if (offset === -1) return false
    writeEntryHeader(proposals.view, offset, origin, number, timeMs)
    const end = codec.encode(command, proposals.bytes, offset + entryHeaderBytes)
    this.#writtenBytes += end - offset
    proposals.commit(end - offset, ringRecordKind.proposal, 0)
    return true
  }

  #sweepLater(): void {
    const { pipeline, timers, time, proposalTimeoutMs, onSlow } = this.#options
    this.#cancelSweep = timers.after(sweepMs, () => {
      this.#cancelSweep = undefined
      const cutoffMs = time.nowMs() - proposalTimeoutMs
      // Cancel first, then notify: once a caller knows of the timeout, its proposal must not be sent to the leader.
      pipeline.withdrawBefore(this.#waiters.firstAfter(cutoffMs))
      this.#waiters.expire(cutoffMs)
      // Skip very recent proposals: a client that half-closed its socket looks disconnected, but awaits its answer.
      this.#withdrawGone(time.nowMs() - sweepMs)
      const { oldestTimeMs } = this.#waiters
      if (oldestTimeMs === undefined) return
      if (time.nowMs() - oldestTimeMs > slowProposalSeconds * 1000) onSlow()
      this.#sweepLater()
    })
  }
}
