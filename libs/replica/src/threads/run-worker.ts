/**
 * The main function of a replica's worker threads. `role` selects the log thread or the consensus thread.
 *
 * No index exports it. esbuild makes the constants of every module behind a dynamic import assignable, even if the import
 * is then dropped, and V8 cannot fold those in the main thread's hot paths.
 */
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
