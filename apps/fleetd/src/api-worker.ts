/** The entry point of the worker threads that run the API's costly requests, bundled as a separate file. */
import { parentPort } from 'node:worker_threads'
import { serveApiWorker } from '@cluster/fleet'
import { systemClock } from '@cluster/prelude'

if (parentPort !== null) serveApiWorker(parentPort, systemClock)
