/** The apply thread's interface to the consensus and log parts, whether they run in worker threads or in this one. */

import type { ApplyToConsensus, ConsensusToApply } from './messages.ts'
import type { Flush } from './pipeline-memory.ts'
import type { MessageReceiver, MessageSender } from './records.ts'
import type { RingWriter } from './ring.ts'
import type { WithdrawnProposals } from './withdrawn-proposals.ts'

export interface Pipeline {
  /** Identifies the proposals of this process; an unsigned 32-bit number. */
  readonly origin: number
  /** The ring to the consensus thread, into which proposals are encoded without a copy. */
  readonly proposals: RingWriter
  /** Writes to the same ring: control messages, and proposals that are too large for one record. */
  readonly sender: MessageSender<ApplyToConsensus>
  /** Delivers the recovered log, and then committed entries and control messages. */
  readonly committed: MessageReceiver<ConsensusToApply>
  /** Whether the disk has room for client writes. */
  readonly hasRoom: boolean
  /** Takes effect at once, unlike a message: proposals before this number are no longer sent to a leader. */
  readonly withdrawBefore: (number: number) => void
  /** Flags that withdraw single proposals. Like `withdrawBefore`, they take effect at once. */
  readonly withdrawn: WithdrawnProposals
  /** Reports each flush since the last call. */
  readonly takeFlushes: (each: (flush: Flush) => void) => void
  /** Calls back once, in a later turn, when a record has arrived or the full proposal ring has space again. */
  readonly whenWork: (callback: () => void) => void
  /** Calls back once, when a part has failed: nothing will be committed any more. */
  readonly onFatal: (callback: (error: Error) => void) => void
  /** Call it with the `close` message, so that the exit of a worker is not reported as a failure. */
  readonly expectEnd: () => void
  /** Waits until the other parts have ended, as they do after a `close` message; those that have not are ended by force. */
  readonly end: () => Promise<void>
}
