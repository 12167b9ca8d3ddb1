/**
 * Runs consensus and log writing in the calling thread instead of in workers. For tests, simulated disks, and programs
 * that cannot start threads. Each flush blocks the event loop.
 */
import type { Random } from '@cluster/prelude'
import { systemRandom } from '@cluster/prelude'
import type { Log, RecoveredLogState } from '@cluster/wal'
import { type ConsensusStageOptions, createConsensusStage } from '../consensus/consensus-part.ts'
import { systemTimers } from '../timers.ts'
import { noopPeerTransport, type PeerTransport } from '../transport/peers.ts'
import { createLogWriterStage } from './log-part.ts'
import type { PipelineStage } from './part.ts'
import { connectPipeline, type WritePipeline } from './pipeline.ts'
import {
  createPipelineMemory,
  defaultRingBufferSizes,
  type RingBufferSizes,
  sharedCounterIndex,
} from './pipeline-memory.ts'
import type { ThreadWaker } from './wake.ts'

/** Runs a callback in a later turn, and returns a function that cancels it. */
export type ScheduleCallback = (callback: () => void, afterMs: number) => () => void

type PassedOn = Pick<ConsensusStageOptions, 'origin' | 'monotonicMs' | 'timing' | 'recentMax' | 'createRaft'>

export type SingleThreadPipelineOptions = PassedOn & {
  /** An open log and its recovered contents. The pipeline closes the log. */
  readonly opened: { readonly log: Log; readonly recovered: RecoveredLogState }
  /** The transport to the other members. Default: none. */
  readonly peers?: PeerTransport | undefined
  /**
   * The bootstrap entry (the initial members) for a new log; default: this member alone. Null: it joins an existing
   * cluster.
   */
  readonly founding?: Uint8Array | null | undefined
  /** The random source for election timeouts. Default: `systemRandom`. */
  readonly random?: Random | undefined
  /** Schedules the pipeline's steps. Default: `setImmediate`, and timers that do not keep the process alive. */
  readonly schedule?: ScheduleCallback
  readonly sizes?: RingBufferSizes
  /** Wraps the log-writing stage, so that a simulation can model a slow disk. */
  readonly atDisk?: ((log: PipelineStage) => PipelineStage) | undefined
}

/** Starts the consensus and log-writing stages in this thread, over an open log. */
export function createSingleThreadPipeline(options: SingleThreadPipelineOptions): WritePipeline {
  const { opened, origin, monotonicMs, schedule = scheduleTurn, sizes = defaultRingBufferSizes } = options
  const { peers = noopPeerTransport, founding = new Uint8Array(0), random = systemRandom } = options
  const { atDisk = (log) => log } = options
  const memory = createPipelineMemory(sizes, 'local')
  const control = new Int32Array(memory.control)
  let cancelTurn: (() => void) | undefined
  let isTurnSoon = false
  let waiting: (() => void) | undefined
  let failure: Error | undefined
  let onFatal: ((error: Error) => void) | undefined

  const applyWake: ThreadWaker = {
    signal: () => {
      const callback = waiting
      waiting = undefined
      if (callback !== undefined) schedule(callback, 0)
    },
  }
  const soon = (): void => {
    if (isTurnSoon || failure !== undefined) return
    cancelTurn?.()
    isTurnSoon = true
    cancelTurn = schedule(turn, 0)
  }
  const wake: ThreadWaker = { signal: soon }
  const wakes = { apply: applyWake, consensus: wake, log: wake }
  const consensus = createConsensusStage({ ...options, memory, wakes, peers, founding, random })
  peers.onMessage(soon)
  const log = atDisk(createLogWriterStage({ memory, wakes, monotonicMs, ...opened }))

  const turn = (): void => {
    isTurnSoon = false
    cancelTurn = undefined
    try {
      for (;;) {
        // The consensus and log stages run until neither has work, because each produces work for the other.
        const didConsensus = consensus.step()
        const didLog = log.step()
        if (!didConsensus && !didLog) break
      }
    } catch (error) {
      failure = error instanceof Error ? error : new Error(String(error))
      onFatal?.(failure)
      applyWake.signal()
      return
    }
    if (log.isOver || isTurnSoon) return
    const restMs = Math.min(log.sleepMs(), consensus.sleepMs())
    if (Number.isFinite(restMs)) cancelTurn = schedule(turn, restMs)
  }
  soon()

  return connectPipeline(memory, wake, {
    origin,
    expectEnd: () => undefined,
    waitForWork: (hasWork, callback) => {
      if (hasWork()) schedule(callback, 0)
      else waiting = callback
    },
    onFatal: (callback) => {
      onFatal = callback
      if (failure !== undefined) callback(failure)
    },
    end: async () => {
      cancelTurn?.()
      if (failure !== undefined || log.isOver) return
      Atomics.store(control, sharedCounterIndex.stop, 1)
      for (let turns = 0; turns < 3 && !log.isOver; turns++) log.step()
    },
  })
}

const scheduleTurn: ScheduleCallback = (callback, afterMs) => {
  if (afterMs !== 0) return systemTimers.after(afterMs, callback)
  const immediate = setImmediate(callback)
  return () => clearImmediate(immediate)
}
