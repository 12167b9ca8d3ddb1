/** A worker that runs scripts of the simulated operator, one at a time. */
import { parentPort } from 'node:worker_threads'
import { runScript } from './operator/run-script.ts'

parentPort?.on('message', async (request: Parameters<typeof runScript>) =>
  parentPort?.postMessage(await runScript(...request)),
)
