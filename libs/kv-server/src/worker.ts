/**
 * The entry file of the store's worker threads; `workerData.role` says which one it is. Build it as a separate file
 * beside your program. If it is not beside the index, pass its path.
 * @packageDocumentation
 */
import { parentPort, workerData } from 'node:worker_threads'
import { runReplicaWorker } from '@cluster/replica/parts'
import { runPasswordsWorker } from './auth/passwords-worker.ts'

if (parentPort !== null) {
  if (workerData.role === 'passwords') runPasswordsWorker(parentPort)
  else void runReplicaWorker(parentPort, workerData)
}
