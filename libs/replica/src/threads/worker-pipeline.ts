/** Runs Raft and the write-ahead log in one worker thread each. The state machine stays in this thread. */
import { Worker } from 'node:worker_threads'
import { ClusterError } from '@cluster/prelude'
import type { ElectionTiming } from '../consensus/timing.ts'
import { ReplicaError } from '../errors.ts'
import type { ConsensusWorkerData, PeerListenerOptions } from './consensus-worker.ts'
import type { WorkerFailure } from './failure.ts'
import type { LogLocation, LogWorkerData } from './log-worker.ts'
import type { ConsensusToApplyMessage } from './messages.ts'
import type { Pipeline } from './pipeline.ts'
import {
  createFlushSampleReader,
  createPipelineMemory,
  defaultRingBufferSizes,
  type RingBufferSizes,
  sharedControlWordIndex,
} from './pipeline-memory.ts'
import { MessageReceiver, MessageSender } from './records.ts'
import { RingReader, RingWriter } from './ring.ts'
import { createThreadWaker, waitForWakeAsync } from './wake.ts'
import { CancelledProposalFlags } from './withdrawn-proposals.ts'

export type WorkerPipelineOptions = {
  /** The built file of `src/worker.ts`. */
  readonly workerFile: string | URL
  readonly log: LogLocation
  /** Identifies this process's proposals: an unsigned 32-bit number that differs at each start. */
  readonly origin: number
  readonly sizes?: RingBufferSizes | undefined
  /** The bootstrap entry (the initial members), used if the log is new. Null: this member joins an existing cluster. */
  readonly founding: Uint8Array | null
  /** Where to listen for other members. */
  readonly peerPort?: PeerListenerOptions | undefined
  readonly timing?: ElectionTiming | undefined
  /** Logs a line about other members for the operator. */
  readonly say: (text: string) => void
}

/** Starts the two threads. Later failures, including a log that cannot be opened, are reported through `onFatal`. */
export function startWorkerPipeline({
  workerFile,
  log,
  origin,
  sizes = defaultRingBufferSizes,
  founding,
  peerPort,
  timing,
  say,
}: WorkerPipelineOptions): Pipeline {
  const memory = createPipelineMemory(sizes, 'shared')
  const control = new Int32Array(memory.control)
  const applyWord = new Int32Array(memory.applyWord)
  const consensusWake = createThreadWaker(memory.consensusWord)
  const logWake = createThreadWaker(memory.logWord)

  let failure: Error | undefined
  let onFatal: ((error: Error) => void) | undefined
  let isClosing = false
  let isEnded = false
  const fail = (error: Error): void => {
    if (failure !== undefined || isEnded) return
    failure = error
    onFatal?.(error)
  }

  const start = (name: string, workerData: ConsensusWorkerData | LogWorkerData): RunningWorker => {
    const worker = new Worker(workerFile, { workerData, name, execArgv: [] })
    worker.on('message', (message: WorkerFailure | { readonly type: 'said'; readonly text: string }) => {
      if (message.type === 'said') say(message.text)
      else fail(fromFailure(name, message))
    })
    worker.on('error', (cause) => fail(threadDied(name, cause)))
    const exited = new Promise<void>((resolve) => {
      worker.on('exit', () => {
        if (!isClosing) fail(threadDied(name))
        resolve()
      })
    })
    return { worker, exited }
  }
  const workers = [
    start('consensus', { role: 'consensus', memory, origin, founding, peerPort, timing }),
    start('log', { role: 'log', memory, log }),
  ]

  const proposals = new RingWriter(memory.proposals, consensusWake)
  const committed = new MessageReceiver<ConsensusToApplyMessage>(new RingReader(memory.committed, consensusWake))
  const hasWork = (): boolean => committed.reader.hasNext() || proposals.hasRoomAgain()
  return {
    origin,
    proposals,
    sender: new MessageSender(proposals),
    committed,
    get hasRoom() {
      return Atomics.load(control, sharedControlWordIndex.hasRoom) === 1
    },
    withdrawBefore: (number) => void Atomics.store(control, sharedControlWordIndex.failedBefore, number),
    withdrawn: new CancelledProposalFlags(memory.withdrawn),
    takeFlushes: createFlushSampleReader(memory),
    expectEnd: () => {
      isClosing = true
    },
    whenWork: (callback) => waitForWakeAsync(applyWord, hasWork, callback),
    onFatal: (callback) => {
      onFatal = callback
      if (failure !== undefined) callback(failure)
    },
    end: async () => {
      isClosing = true
      isEnded = true
      Atomics.store(control, sharedControlWordIndex.stop, 1)
      consensusWake.signal()
      logWake.signal()
      const ended = Promise.all(workers.map(({ exited }) => exited))
      // A thread that is blocked in disk I/O cannot see the stop flag. The log's lock is then released when the process
      // exits.
      const timer = setTimeout(() => {
        for (const { worker } of workers) void worker.terminate()
      }, 2000)
      await ended
      clearTimeout(timer)
    },
  }
}

type RunningWorker = { readonly worker: Worker; readonly exited: Promise<void> }

function fromFailure(name: string, { code, message, hint, cause }: WorkerFailure): Error {
  const because = cause === undefined ? undefined : new Error(cause)
  if (code !== undefined) return new ClusterError(code, message, { hint, cause: because })
  return threadDied(name, new Error(message))
}

const threadDied = (name: string, cause?: Error): ReplicaError =>
  new ReplicaError('replica/thread-died', `the ${name} thread of this member ended`, {
    hint: 'end the process and start it again: what was acknowledged is in the log',
    cause,
  })
