/**
 * The entry file of the worker threads. If you bundle your program, build it as a separate file and pass its path.
 * @packageDocumentation
 */
import { parentPort, workerData } from 'node:worker_threads'
import { runReplicaWorker } from './threads/run-worker.ts'

if (parentPort !== null) void runReplicaWorker(parentPort, workerData)
