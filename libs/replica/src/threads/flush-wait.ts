/**
 * Lets the consensus thread block for a flush of the log while the disk is fast. Neither a leader nor a follower can
 * finish a write before its own flush, and input that arrives meanwhile is then handled in one turn instead of waking the
 * thread each time. Unlike a flush in this thread, the wait has a timeout, so a disk that hangs does not stop heartbeats.
 */
import { createLastFlushTimeReader, type PipelineMemory } from './pipeline-memory.ts'
import { sleepUntilWoken } from './wake.ts'

/** The writes that the consensus thread has passed to the log thread. */
export type UnflushedLogWrites = {
  /** Identifies the oldest write that Raft does not know to be durable; undefined if there is none. */
  readonly oldest: () => number | undefined
  readonly isOldestDurable: () => boolean
}

export type LogFlushWaiter = ReturnType<typeof createLogFlushWaiter>

const timeoutMs = 3

export function createLogFlushWaiter(memory: PipelineMemory, { oldest, isOldestDurable }: UnflushedLogWrites) {
  const word = new Int32Array(memory.flushWord)
  const latestFlushSeconds = createLastFlushTimeReader(memory)
  /** The write whose flush was last waited for; the thread blocks only once for each write. */
  let awaited: number | undefined
  return {
    /** Whether a flush is in progress that is likely to end within the timeout. */
    isWorthwhile: () => oldest() !== undefined && oldest() !== awaited && latestFlushSeconds() * 1000 < timeoutMs,
    /** Blocks this thread until the oldest pending log write is durable, or until the timeout. */
    block: () => {
      awaited = oldest()
      sleepUntilWoken(word, isOldestDurable, timeoutMs)
    },
  }
}
