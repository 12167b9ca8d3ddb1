/**
 * The log thread. Records that arrive during a flush form the next batch, which takes one write and one flush (group
 * commit). After each flush the thread reports how many records are durable.
 */
import { isClusterError } from '@cluster/prelude'
import type { Log, RecoveredLogState } from '@cluster/wal'
import { LogBatch } from './log-batch.ts'
import { LogReplay } from './log-replay.ts'
import type { CompactLogMessage, ConsensusToLogMessage, LogToConsensusMessage } from './messages.ts'
import type { PipelineStage } from './part.ts'
import { type PipelineMemory, recordFlushSample, sharedCounterIndex } from './pipeline-memory.ts'
import { MessageReceiver, MessageSender } from './records.ts'
import { RingReader, RingWriter } from './ring.ts'
import type { ThreadWaker } from './wake.ts'

export type LogWriterStageOptions = {
  readonly memory: PipelineMemory
  readonly wakes: { readonly consensus: ThreadWaker }
  readonly log: Log
  readonly recovered: RecoveredLogState
  readonly monotonicMs: () => number
}

/** The interval between `log.maintain` calls under load. Each call delays a flush by about a millisecond. */
const tendEveryMs = 20
/** The interval between `log.maintain` calls (segment preallocation) while there are no writes. */
const idleTendEveryMs = 5
/** How often an idle log checks the free space, which other programs may use up or release. */
const roomCheckEveryMs = { full: 1000, free: 10_000 }
/** The delay before a batch is retried on a full disk. */
const noSpaceRetryMs = 100

/**
 * Creates the pipeline stage that writes and flushes the log.
 *
 * @throws (from `step`) WalError `wal/broken`. The thread must then end, and only the records that it has reported are
 *   durable.
 */
export function createLogWriterStage(options: LogWriterStageOptions): PipelineStage {
  const { memory, wakes, log, recovered, monotonicMs } = options
  const appends = new MessageReceiver<ConsensusToLogMessage>(new RingReader(memory.appends, wakes.consensus))
  const recoveredRing = new RingWriter(memory.recovered, wakes.consensus)
  const toConsensus = new MessageSender<LogToConsensusMessage>(recoveredRing)
  const control = new Int32Array(memory.control)
  const flushes = new Float32Array(memory.flushes)

  const replay = new LogReplay(recovered, toConsensus)
  const batch = new LogBatch(appends)

  let stage: 'open' | 'closing' | 'closed' = 'open'
  /** Records that are durable since the start, modulo 2^32. */
  let durableCount = 0
  let isOutOfSpace = false
  let hadRoom: boolean | undefined
  let lastTendMs = monotonicMs()
  let needsTending = true

  const checkRoom = (): void => {
    const hasRoom = !isOutOfSpace && log.hasRoom()
    if (hasRoom === hadRoom) return
    hadRoom = hasRoom
    Atomics.store(control, sharedCounterIndex.hasRoom, hasRoom ? 1 : 0)
  }

  /** Runs a write to the log. Returns false if the disk is full; nothing was written, and the caller retries. */
  const findsRoom = (write: () => void): boolean => {
    try {
      write()
      isOutOfSpace = false
    } catch (error) {
      if (!isClusterError(error, 'wal/no-space')) throw error
      isOutOfSpace = true
      checkRoom()
    }
    return !isOutOfSpace
  }

  const release = ({ snapshot, keepAfterIndex }: CompactLogMessage): boolean =>
    findsRoom(() => log.release(snapshot, keepAfterIndex))

  const writeBatch = (): boolean => {
    const { entries, hardState } = batch
    if (!findsRoom(() => log.append(hardState === undefined ? { entries } : { entries, hardState }))) return false
    // The log has copied the batch, so its space in the ring is free even before the flush.
    appends.reader.release(appends.reader.position)
    const startMs = monotonicMs()
    log.sync()
    recordFlushSample(flushes, control, { seconds: (monotonicMs() - startMs) / 1000, entries: entries.length })
    // Free space is checked before the batch is reported as durable, so that `/health` sees the current disk state.
    checkRoom()
    reportDurable(batch.recordCount)
    batch.clear()
    needsTending = true
    return true
  }

  const reportDurable = (count: number): void => {
    durableCount = (durableCount + count) | 0
    Atomics.store(control, sharedCounterIndex.durableCount, durableCount)
    wakes.consensus.signal()
  }

  const tend = (): boolean => {
    lastTendMs = monotonicMs()
    checkRoom()
    needsTending = log.maintain()
    return needsTending
  }

  const close = (): void => {
    log.close()
    stage = 'closing'
  }

  const hasStop = (): boolean => Atomics.load(control, sharedCounterIndex.stop) === 1

  const step = (): boolean => {
    if (stage === 'closed') return false
    if (stage === 'closing') {
      if (!hasStop() && !toConsensus.post({ type: 'close' })) return false
      stage = 'closed'
      return true
    }
    if (hasStop()) {
      close()
      return true
    }
    if (hadRoom === undefined) checkRoom()
    if (!replay.isDone) return replay.step()
    if (!isOutOfSpace || batch.entries.length === 0) batch.gather()
    if (batch.entries.length > 0 || batch.hardState !== undefined) {
      if (!writeBatch()) return false
      if (monotonicMs() - lastTendMs >= tendEveryMs) tend()
      return true
    }
    // Free the ring buffer space of a partly received large entry, or its remaining pieces could never arrive.
    appends.reader.release(appends.reader.position)
    const { after } = batch
    if (after !== undefined) {
      if (after.type === 'close') close()
      else if (!release(after)) return false
      reportDurable(1)
      batch.after = undefined
      return true
    }
    if (needsTending && monotonicMs() - lastTendMs >= idleTendEveryMs) tend()
    else if (monotonicMs() - lastTendMs >= restMs()) tend()
    return false
  }

  const restMs = (): number => (hadRoom === false ? roomCheckEveryMs.full : roomCheckEveryMs.free)

  const sleepMs = (): number => {
    if (isOutOfSpace) return noSpaceRetryMs
    if (needsTending) return idleTendEveryMs
    return restMs()
  }

  return {
    step,
    hasWork: () =>
      recoveredRing.hasRoomAgain() ||
      hasStop() ||
      (stage === 'open' && replay.isDone && !isOutOfSpace && batch.hasMore),
    sleepMs,
    get isOver() {
      return stage === 'closed'
    },
  }
}
