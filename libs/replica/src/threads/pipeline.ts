/** The apply thread's interface to Raft and the write-ahead log, whether they run in worker threads or in this one. */

import type { ApplyToConsensusMessage, ConsensusToApplyMessage } from './messages.ts'
import { createFlushSampleReader, encodeReadIndex, type PipelineMemory, sharedCounterIndex } from './pipeline-memory.ts'
import { MessageReceiver, MessageSender } from './records.ts'
import { RingReader, RingWriter } from './ring.ts'
import type { ThreadWaker } from './wake.ts'
import { CancelledProposalFlags } from './withdrawn-proposals.ts'

export type WritePipeline = Readonly<ReturnType<typeof connectPipeline>>

/** Runs the consensus and log stages: in worker threads, or in this one. */
type StageRunner = {
  /** Identifies the proposals of this process; an unsigned 32-bit number. */
  readonly origin: number
  /** Calls back once, in a later turn, when `hasWork` is true or the consensus stage signals. */
  readonly waitForWork: (hasWork: () => boolean, callback: () => void) => void
  /** Calls back once, when the consensus or log stage has failed: nothing will be committed any more. */
  readonly onFatal: (callback: (error: Error) => void) => void
  /** Marks the coming exit of the workers as expected, not a failure. Call it when sending the `close` message. */
  readonly expectEnd: () => void
  /** Waits until the consensus and log stages have ended after a `close` message, and terminates those that do not. */
  readonly end: () => Promise<void>
}

/** Opens the apply thread's ends of the rings. `consensus` wakes the consensus stage. */
export function connectPipeline(
  memory: PipelineMemory,
  consensus: ThreadWaker,
  { waitForWork, ...runner }: StageRunner,
) {
  const control = new Int32Array(memory.control)
  const proposals = new RingWriter(memory.proposals, consensus)
  const committed = new MessageReceiver<ConsensusToApplyMessage>(new RingReader(memory.committed, consensus))
  const hasWork = (): boolean => committed.reader.hasNext() || proposals.hasRoomAgain()
  return {
    ...runner,
    /** The ring to the consensus thread, into which proposals are encoded without a copy. */
    proposals,
    /** Sends control messages, and proposals too large for one record, through the `proposals` ring. */
    sender: new MessageSender<ApplyToConsensusMessage>(proposals),
    /** Delivers the recovered log, and then committed entries and control messages. */
    committed,
    /** Whether the disk has room for client writes. */
    get hasRoom() {
      return Atomics.load(control, sharedCounterIndex.hasRoom) === 1
    },
    /** Whether this is the only member, and `index` is its commit index. A read at that index is linearizable. */
    isSoleReadIndex: (index: number): boolean =>
      Atomics.load(control, sharedCounterIndex.soleReadIndex) === encodeReadIndex(index),
    /** Cancels the proposals before this sequence number: they are no longer sent to a leader. Takes effect at once. */
    withdrawBefore: (number: number): void => void Atomics.store(control, sharedCounterIndex.failedBefore, number),
    /** Shared flags that cancel single proposals. Like `withdrawBefore`, they take effect at once. */
    withdrawn: new CancelledProposalFlags(memory.withdrawn),
    /** Reports each flush since the last call. */
    takeFlushes: createFlushSampleReader(memory),
    /** Calls back once, in a later turn, when a record has arrived or the full proposal ring has space again. */
    whenWork: (callback: () => void): void => waitForWork(hasWork, callback),
  }
}
