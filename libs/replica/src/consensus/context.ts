import type { Raft } from '@cluster/raft'
import type { ConsensusToApplyMessage } from '../threads/messages.ts'
import type { PeerMessage } from '../transport/peers.ts'

/** The dependencies that the components of the consensus thread share. */
export type ConsensusThreadDeps = {
  readonly raft: Raft
  /** Sends a message to another member. It may be lost. */
  readonly send: (message: PeerMessage) => void
  /** Queues a message for the apply thread. It is never lost. */
  readonly notify: (message: ConsensusToApplyMessage) => void
  /** Like `notify`, but the apply thread is not woken: it may read the message a second later. */
  readonly notifyQuietly: (message: ConsensusToApplyMessage) => void
  /** The number of Raft ticks since the start. */
  readonly ticks: () => number
  readonly monotonicMs: () => number
}
