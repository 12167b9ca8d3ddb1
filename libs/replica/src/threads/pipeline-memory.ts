/** The memory that the apply, consensus and log threads share: four ring buffers, futex words, and a few metrics. */
import { createRingMemory } from './ring.ts'
import { createFutexWord } from './wake.ts'
import { cancelledProposalFlagsMax } from './withdrawn-proposals.ts'

export const defaultRingBufferSizes = {
  /** The size of the ring buffer that carries proposals to the consensus thread. */
  proposalsBytes: 8 * 1024 * 1024,
  /** The size of the ring buffer that carries entries to the log thread. */
  appendsBytes: 8 * 1024 * 1024,
  /** The size of the ring buffers for committed entries to the apply thread, and for the log replay at start. */
  committedBytes: 1024 * 1024,
}

/** The ring sizes, each a power of two. Proposals that do not fit wait in the apply thread. */
export type RingBufferSizes = Readonly<typeof defaultRingBufferSizes>

/** The buffers through which the threads communicate. If they are shared memory, they can be posted to a worker. */
export type PipelineMemory = Readonly<ReturnType<typeof createPipelineMemory>>

/** The indexes of the 32-bit words in `PipelineMemory.control`, each on its own cache line. */
export const sharedCounterIndex = {
  /** How many records the log thread has made durable since the start, modulo 2^32. */
  durableCount: 0,
  /** 1 while the disk has space for client writes, else 0. */
  hasRoom: 16,
  /** Set to 1 to make the threads exit at once and drop pending work. */
  stop: 32,
  /** Flushes measured since the start, modulo 2^32. */
  flushCount: 48,
  /** Local proposals before this sequence number have been answered or have failed, so they are not sent again. */
  failedBefore: 64,
  /** The read index of a cluster's only member, by `encodeReadIndex`. */
  soleReadIndex: 80,
} as const

/** A log index as a shared word; 0 for none. The apply thread never lags far enough for the word to wrap around. */
export const encodeReadIndex = (index: number | undefined): number => (index === undefined ? 0 : 1 + (index % 2 ** 30))

/** The number of flush measurements that are buffered for the apply thread. */
export const flushSamplesMax = 4096

/** Allocates the memory. All zeros is the valid initial state. */
export function createPipelineMemory(sizes: RingBufferSizes, kind: 'shared' | 'local') {
  return {
    /** The ring buffer from the apply thread to the consensus thread. */
    proposals: createRingMemory(sizes.proposalsBytes, kind),
    /** The ring buffer from the consensus thread to the log thread. */
    appends: createRingMemory(sizes.appendsBytes, kind),
    /** The ring buffer from the log thread to the consensus thread. */
    recovered: createRingMemory(sizes.committedBytes, kind),
    /** The ring buffer from the consensus thread to the apply thread. */
    committed: createRingMemory(sizes.committedBytes, kind),
    applyWord: createFutexWord(),
    consensusWord: createFutexWord(),
    /** The futex word on which the consensus thread sleeps while it waits only for a disk flush. See flush-wait.ts. */
    flushWord: createFutexWord(),
    logWord: createFutexWord(),
    /** Shared counters and flags, indexed by `sharedCounterIndex`. */
    control: new SharedArrayBuffer(512),
    flushes: new SharedArrayBuffer(flushSamplesMax * 8),
    /** One flag per pending proposal, set when its caller has cancelled it. */
    withdrawn: new SharedArrayBuffer(cancelledProposalFlagsMax),
  }
}

/** One flush of the log: how long the sync took, how many entries it made durable. */
export type LogFlushSample = { readonly seconds: number; readonly entries: number }

/** Stores a flush measurement for `createFlushSampleReader`. */
export function recordFlushSample(flushes: Float32Array, control: Int32Array, flush: LogFlushSample): void {
  const count = Atomics.load(control, sharedCounterIndex.flushCount)
  const at = (count & (flushSamplesMax - 1)) * 2
  flushes[at] = flush.seconds
  flushes[at + 1] = flush.entries
  Atomics.store(control, sharedCounterIndex.flushCount, (count + 1) | 0)
}

/** Returns a function that tells how long the latest flush took, in seconds; 0 before the first. */
export function createLastFlushTimeReader({ flushes, control }: PipelineMemory): () => number {
  const values = new Float32Array(flushes)
  const words = new Int32Array(control)
  return () => values[((Atomics.load(words, sharedCounterIndex.flushCount) - 1) & (flushSamplesMax - 1)) * 2] ?? 0
}

/** Returns a function that reports each flush since its last call, at most the last `flushSamplesMax`. */
export function createFlushSampleReader({ flushes, control }: PipelineMemory) {
  const values = new Float32Array(flushes)
  const words = new Int32Array(control)
  let taken = 0
  return (each: (flush: LogFlushSample) => void): void => {
    const count = Atomics.load(words, sharedCounterIndex.flushCount)
    const waiting = Math.min((count - taken) >>> 0, flushSamplesMax)
    for (let left = waiting; left > 0; left--) {
      const at = ((count - left) & (flushSamplesMax - 1)) * 2
      each({ seconds: values[at] ?? 0, entries: values[at + 1] ?? 0 })
    }
    taken = count
  }
}
