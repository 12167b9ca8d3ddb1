/** The main function of a replica's worker threads. `role` selects the log thread or the consensus thread. */
import type { MessagePort } from 'node:worker_threads'
import type { ConsensusWorkerData } from './consensus-worker.ts'
import { serializeWorkerError } from './failure.ts'
import type { LogWorkerData } from './log-worker.ts'

/** Runs until the replica is closed. Never rejects: a failure is posted to the port. */
export async function runReplicaWorker(port: MessagePort, data: ConsensusWorkerData | LogWorkerData): Promise<void> {
  try {
    // Each thread loads only its own modules: the log needs neither HTTP nor TLS.
    if (data.role === 'log') return (await import('./log-worker.ts')).runLogWorker(data)
    const { runConsensusWorker } = await import('./consensus-worker.ts')
    await runConsensusWorker(data, (text) => port.postMessage({ type: 'said', text }))
  } catch (error) {
    port.postMessage(serializeWorkerError(error))
  }
}
