/** Applies committed entries to the state machine in log order, and answers the callers of local proposals. */
import type { ClusterTime } from '../cluster-time.ts'
import {
  entryHeaderBytes,
  entryKind,
  readProposalSequence,
  readProposalTimeMs,
  readProposerProcessId,
} from '../entry.ts'
import { ReplicaError } from '../errors.ts'
import type { ConsensusToApplyMessage, LogPosition } from '../threads/messages.ts'
import { entryRecordHeaderBytes, type MessageReceiver } from '../threads/records.ts'
import type { AppliedMembership } from './membership.ts'
import type { ProposalQueue } from './proposals.ts'
import type { ReplicaOptions } from './replica-options.ts'

export type ApplierOptions<Command, Outcome> = Pick<ReplicaOptions<Command, Outcome>, 'machine' | 'codec'> & {
  readonly proposals: Pick<ProposalQueue<Command, Outcome>, 'take' | 'tell'>
  readonly membership: Pick<AppliedMembership, 'applyFounding' | 'applyChange' | 'noteCommand'>
  /** The random ID that marks this process's proposals in the log. */
  readonly origin: number
  readonly time: Pick<ClusterTime, 'notBefore'>
  /** Called after each applied command, with its log index and its proposal's sequence number and time. */
  readonly onCommand: (index: number, number: number, timeMs: number) => void
}

type Received = MessageReceiver<ConsensusToApplyMessage>

export class Applier<Command, Outcome> {
  readonly #options: ApplierOptions<Command, Outcome>
  #index = 0
  #term = 0
  #decodedBytes = 0

  constructor(options: ApplierOptions<Command, Outcome>) {
    this.#options = options
  }

  /** The index of the last applied entry. */
  get index(): number {
    return this.#index
  }

  get term(): number {
    return this.#term
  }

  /** Sets the applied index and term to those of a snapshot that was just restored. */
  skipTo({ index, term }: LogPosition): void {
    this.#index = index
    this.#term = term
  }

  /** The size of the entries that `applyEntry` has handled since the last call. */
  takeDecodedBytes(): number {
    const bytes = this.#decodedBytes
    this.#decodedBytes = 0
    return bytes
  }

  /** Applies a range of this process's committed proposals. Hot path: they are still in memory and need no decoding. */
  applyOwnRun({ view, offset }: Received): void {
    const { machine, proposals, membership, origin, onCommand } = this.#options
    const firstIndex = view.getFloat64(offset, true)
    const term = view.getFloat64(offset + 8, true)
    const firstNumber = view.getUint32(offset + 16, true)
    const count = view.getUint32(offset + 20, true)
    this.#term = term
    for (let at = 0; at < count; at++) {
      const number = (firstNumber + at) >>> 0
      const waiter = proposals.take(number)
      const index = firstIndex + at
      try {
        const outcome = machine.apply(waiter.command, { index, timeMs: waiter.timeMs })
        this.#index = index
        membership.noteCommand(origin, waiter.timeMs)
        onCommand(index, number, waiter.timeMs)
        proposals.tell(waiter, { kind: 'applied', outcome, index, term })
      } catch (error) {
        // This proposal was already removed from the pending queue, so the shutdown would not notify its caller.
        proposals.tell(waiter, { kind: 'failed', failure: 'stopped' })
        throw error
      }
    }
  }

  /**
   * Decodes and applies one committed entry that the consensus thread has sent.
   *
   * @throws ReplicaError `replica/unknown-entry`
   */
  applyEntry(record: Received): void {
    const { machine, membership, time, onCommand } = this.#options
    const { view, offset } = record
    const index = view.getFloat64(offset, true)
    const term = view.getFloat64(offset + 8, true)
    const kind = view.getFloat64(offset + 16, true)
    this.#decodedBytes += record.sizeBytes
    switch (kind) {
      case entryKind.command: {
        const timeMs = readProposalTimeMs(view, offset + entryRecordHeaderBytes)
        time.notBefore(timeMs)
        machine.apply(this.#decode(record, index), { index, timeMs })
        membership.noteCommand(readProposerProcessId(view, offset + entryRecordHeaderBytes), timeMs)
        onCommand(index, readProposalSequence(view, offset + entryRecordHeaderBytes), timeMs)
        break
      }
      case entryKind.empty:
        if (index === 1) membership.applyFounding(record.content(entryRecordHeaderBytes).slice())
        break
      case entryKind.configuration:
        membership.applyChange(index, record.content(entryRecordHeaderBytes).slice())
        break
      default:
        throw unknownEntry(index, `it is of kind ${kind}`)
    }
    this.#index = index
    this.#term = term
  }

  #decode(record: Received, index: number): Command {
    try {
      return this.#options.codec.decode(record.content(entryRecordHeaderBytes + entryHeaderBytes))
    } catch (cause) {
      throw unknownEntry(index, 'its command cannot be read', cause)
    }
  }
}

const unknownEntry = (index: number, why: string, cause?: unknown): ReplicaError =>
  new ReplicaError('replica/unknown-entry', `entry ${index} of the log cannot be applied: ${why}`, {
    hint: 'start the program that wrote the data directory, or a newer one',
    cause,
  })
