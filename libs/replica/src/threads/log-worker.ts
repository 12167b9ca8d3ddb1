/** The worker thread for the write-ahead log: opens the log, writes synchronously, and closes it at the end. */
import { randomBytes } from 'node:crypto'
import { createNodeDisk, openLog } from '@cluster/wal'
import { createLogWriterStage } from './log-part.ts'
import type { PipelineMemory } from './pipeline-memory.ts'
import { runStageBlocking } from './run-part.ts'
import { createThreadWaker } from './wake.ts'

export type LogWorkerData = {
  readonly role: 'log'
  readonly memory: PipelineMemory
  readonly log: WalOpenOptions
}

/** The log to open or create. */
export type WalOpenOptions = {
  readonly directory: string
  /** Used only for a new log. An existing log keeps its identity. */
  readonly identity: { readonly clusterId: string; readonly memberId: string; readonly extra: string }
  readonly segmentSizeBytes?: number | undefined
}

/**
 * Runs until the pipeline is closed. Blocks its thread.
 *
 * @throws WalError when the log cannot be opened, or is broken
 */
export function runLogWorker({ memory, log: location }: LogWorkerData): void {
  const opened = openLog({ disk: createNodeDisk(), randomBytes, ...location })
  const part = createLogWriterStage({
    memory,
    wakes: { consensus: createThreadWaker(memory.flushWord, memory.consensusWord) },
    monotonicMs: () => performance.now(),
    ...opened,
  })
  runStageBlocking(part, memory.logWord)
}
