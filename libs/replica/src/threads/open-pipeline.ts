/** Opens the log in a directory and the peer port, in worker threads or in this one. */
import { randomInt } from 'node:crypto'
import { openLog } from '@cluster/wal'
import { openSocketTransport } from '../transport/socket-peers.ts'
import { createSingleThreadPipeline } from './local-pipeline.ts'
import type { WritePipeline } from './pipeline.ts'
import { startWorkerPipeline, type WorkerPipelineOptions } from './worker-pipeline.ts'

export type OpenPipelineOptions = Omit<WorkerPipelineOptions, 'origin' | 'workerFile'> & {
  /** The script for the worker threads. If undefined, Raft and the log run in the calling thread. */
  readonly workerFile: string | URL | undefined
  readonly monotonicMs: () => number
}

/** The size limit of an entry's data: a log segment minus its overhead. */
export const entryBytesMaxForSegment = (segmentSizeBytes: number): number => segmentSizeBytes - 4096

/** Opens the log and the peer port. @throws WalError, HttpError; worker threads report them through `onFatal` */
export async function openPipeline({
  workerFile,
  monotonicMs,
  ...options
}: OpenPipelineOptions): Promise<WritePipeline> {
  // Random, so that log entries from an earlier run are not mistaken for proposals of this one.
  const origin = randomInt(2 ** 32)
  if (workerFile !== undefined) return startWorkerPipeline({ ...options, workerFile, origin })
  const { log, peerPort, say, founding, timing } = options
  const peers = peerPort && (await openSocketTransport({ ...peerPort, say }))
  try {
    const pipeline = createSingleThreadPipeline({ opened: openLog(log), origin, founding, timing, peers, monotonicMs })
    const { end } = pipeline
    return Object.assign(pipeline, { end: () => end().finally(peers?.close) })
  } catch (error) {
    await peers?.close()
    throw error
  }
}
