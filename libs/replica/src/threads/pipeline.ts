/** The apply thread's interface to Raft and the write-ahead log, whether they run in worker threads or in this one. */

import type { ApplyToConsensusMessage, ConsensusToApplyMessage } from './messages.ts'
import type { LogFlushSample } from './pipeline-memory.ts'
import type { MessageReceiver, MessageSender } from './records.ts'
import type { RingWriter } from './ring.ts'
import type { CancelledProposalFlags } from './withdrawn-proposals.ts'

export interface Pipeline {
  /** Identifies the proposals of this process; an unsigned 32-bit number. */
  readonly origin: number
  /** The ring to the consensus thread, into which proposals are encoded without a copy. */
  readonly proposals: RingWriter
  /** Writes to the same ring: control messages, and proposals that are too large for one record. */
  readonly sender: MessageSender<ApplyToConsensusMessage>
  /** Delivers the recovered log, and then committed entries and control messages. */
  readonly committed: MessageReceiver<ConsensusToApplyMessage>
  /** Whether the disk has room for client writes. */
  readonly hasRoom: boolean
  /** Cancels the proposals before this sequence number: they are no longer sent to a leader. Takes effect at once. */
  readonly withdrawBefore: (number: number) => void
  /** Shared flags that cancel single proposals. Like `withdrawBefore`, they take effect at once. */
  readonly withdrawn: CancelledProposalFlags
  /** Reports each flush since the last call. */
  readonly takeFlushes: (each: (flush: LogFlushSample) => void) => void
  /** Calls back once, in a later turn, when a record has arrived or the full proposal ring has space again. */
  readonly whenWork: (callback: () => void) => void
  /** Calls back once, when the consensus or log stage has failed: nothing will be committed any more. */
  readonly onFatal: (callback: (error: Error) => void) => void
  /** Call it with the `close` message, so that the exit of a worker is not reported as a failure. */
  readonly expectEnd: () => void
  /** Waits until the consensus and log stages have ended after a `close` message, and terminates those that do not. */
  readonly end: () => Promise<void>
}
