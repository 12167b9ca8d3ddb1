/**
 * The entry point of the store's worker threads; `workerData.role` selects the thread's job. Bundle it as a separate
 * file. Unless it is `worker.js` next to the server's own module, pass its path as `workerFile`.
 * @packageDocumentation
 */
import { parentPort, workerData } from 'node:worker_threads'

if (parentPort !== null) {
  const port = parentPort
  if (workerData.role !== 'passwords') void import('@cluster/replica/worker')
  else void import('./auth/passwords-worker.ts').then(({ runPasswordsWorker }) => runPasswordsWorker(port))
}
