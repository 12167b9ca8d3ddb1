/**
 * The entry point of the store's worker threads; `workerData.role` selects the thread's job. Bundle it as a separate
 * file. Unless it is `worker.js` next to the server's own module, pass its path as `workerFile`.
 * @packageDocumentation
 */
import { parentPort, workerData } from 'node:worker_threads'
import { runReplicaWorker } from '@cluster/replica/internal/parts'

if (parentPort !== null) {
  const port = parentPort
  if (workerData.role !== 'passwords') void runReplicaWorker(port, workerData)
  else void import('./auth/passwords-worker.ts').then(({ runPasswordsWorker }) => runPasswordsWorker(port))
}
