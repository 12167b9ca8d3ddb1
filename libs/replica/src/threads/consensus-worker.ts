/** Runs Raft in a worker thread. The thread uses its event loop only if it listens for peers. */
import { systemClock, systemRandom } from '@cluster/prelude/system'
import { createConsensusPart } from '../consensus/consensus-part.ts'
import type { ElectionTiming } from '../consensus/timing.ts'
import { noPeers } from '../transport/peers.ts'
import { openSocketPeers, type SocketPeersOptions } from '../transport/socket-peers.ts'
import { createFlushWait } from './flush-wait.ts'
import type { PipelineMemory } from './pipeline-memory.ts'
import { runPart, runPartOnEventLoop } from './run-part.ts'
import { createWake } from './wake.ts'

export type ConsensusWorkerData = {
  readonly role: 'consensus'
  readonly memory: PipelineMemory
  readonly origin: number
  /** The bootstrap entry (the initial members), used if the log is new. Null: this member joins an existing cluster. */
  readonly founding: Uint8Array | null
  /** Where to listen for other members. Without it, the member cannot have any. */
  readonly peerPort: PeerPort | undefined
  readonly timing: ElectionTiming | undefined
}

export type PeerPort = Pick<SocketPeersOptions, 'listen' | 'members' | 'configured' | 'directory'>

/**
 * Runs until the pipeline is closed. Without a peer port, the thread blocks while it is idle.
 *
 * @param say logs a line for the operator
 * @throws HttpError when the peer port cannot be listened on
 */
export async function runConsensusWorker(
  { memory, origin, founding, peerPort, timing }: ConsensusWorkerData,
  say: (text: string) => void,
): Promise<void> {
  const peers = peerPort === undefined ? undefined : await openSocketPeers({ ...peerPort, say })
  const part = createConsensusPart({
    memory,
    origin,
    wakes: { apply: createWake(memory.applyWord), log: createWake(memory.logWord) },
    peers: peers ?? noPeers,
    founding,
    timing,
    random: systemRandom,
    monotonicMs: systemClock.monotonicMs,
  })
  if (peers === undefined) {
    runPart(part, memory.consensusWord)
    return
  }
  try {
    await runPartOnEventLoop(part, memory.consensusWord, {
      onInput: peers.onMessage,
      flushWait: createFlushWait(memory, part.pendingWrites),
    })
  } finally {
    await peers.close()
  }
}
