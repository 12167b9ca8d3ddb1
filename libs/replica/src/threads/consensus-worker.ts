/** Runs Raft in a worker thread. The thread uses its event loop only if it listens for peers. */
import { releaseMemoryWhenIdle, systemClock, systemRandom } from '@cluster/prelude'
import { type ConsensusStageOptions, createConsensusStage } from '../consensus/consensus-part.ts'
import { defaultTiming } from '../consensus/timing.ts'
import { noopPeerTransport } from '../transport/peers.ts'
import { openSocketTransport, type SocketTransportOptions } from '../transport/socket-peers.ts'
import { createLogFlushWaiter } from './flush-wait.ts'
import { runStageBlocking, runStageOnEventLoop } from './run-part.ts'
import { createThreadWaker } from './wake.ts'

export type ConsensusWorkerData = Pick<ConsensusStageOptions, 'memory' | 'origin' | 'founding' | 'timing'> & {
  readonly role: 'consensus'
  /** Where to listen for other members. Without it, the member cannot have any. */
  readonly peerPort?: PeerListenerOptions | undefined
}

export type PeerListenerOptions = Pick<
  SocketTransportOptions,
  'listen' | 'dialTls' | 'members' | 'configured' | 'directory'
>

/**
 * Runs until the pipeline is closed. Without a peer port, the thread blocks while it is idle.
 *
 * @param say logs a line for the operator
 * @throws HttpError when the peer port cannot be listened on
 */
export async function runConsensusWorker(data: ConsensusWorkerData, say: (text: string) => void): Promise<void> {
  const { memory, peerPort } = data
  const peers = peerPort === undefined ? undefined : await openSocketTransport({ ...peerPort, say })
  const part = createConsensusStage({
    ...data,
    wakes: { apply: createThreadWaker(memory.applyWord), log: createThreadWaker(memory.logWord) },
    peers: peers ?? noopPeerTransport,
    random: systemRandom,
    monotonicMs: systemClock.monotonicMs,
  })
  if (peers === undefined) {
    runStageBlocking(part, memory.consensusWord)
    return
  }
  // A heartbeat may be late by four fifths of the election timeout.
  releaseMemoryWhenIdle((data.timing ?? defaultTiming).electionMs / 2)
  try {
    await runStageOnEventLoop(part, memory.consensusWord, {
      onInput: peers.onMessage,
      flushWait: createLogFlushWaiter(memory, part.pendingWrites),
    })
  } finally {
    await peers.close()
  }
}
