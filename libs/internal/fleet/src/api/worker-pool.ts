/** The main thread's side of the API's worker threads: starts and ends them, and makes their calls to the store. */
import type { Kv, KvEntry } from '@cluster/kv'
import type { Clock } from '@cluster/prelude'
import { yieldToEventLoop } from '@cluster/prelude'
import type { FleetEvents } from '../events.ts'
import { createSemaphore, withPermit } from '../semaphore.ts'
import type { ProbeMachines } from '../streams/probe-paths.ts'
import type { ProbePort } from './context.ts'
import { errorReply, errorResponse } from './reply.ts'
import type { ApiWorker } from './worker-port.ts'
import {
  decodeError,
  encodeError,
  type Job,
  type JobResult,
  type MessageFromWorker,
  type MessageToWorker,
  type StoreCall,
  type WorkerSettings,
} from './worker-protocol.ts'

const threadsMax = 2
/** An idle thread ends after this time, to free its memory. */
const idleMs = 30_000
/** As long as a client waits for the slowest of these routes. */
const jobMsMax = 120_000
/** A message is copied in one piece, so a range is sent in parts of about this many characters. */
const partLength = 256 * 1024

type PoolOptions = {
  readonly startWorker: () => ApiWorker
  readonly settings: WorkerSettings
  readonly kv: Kv
  readonly probeMachines?: ProbeMachines | undefined
  readonly probePort?: ProbePort | undefined
  readonly clock: Pick<Clock, 'sleep'>
  readonly events: Pick<FleetEvents, 'apiFailed'>
}
type Thread = {
  readonly worker: ApiWorker
  onMessage?: (message: MessageFromWorker) => void
  onError?: (error: unknown) => void
}

export type WorkerPool = ReturnType<typeof createWorkerPool>

export function createWorkerPool({
  startWorker,
  settings,
  kv,
  probeMachines = async () => new Map(),
  probePort = async () => 'none',
  clock,
  events,
}: PoolOptions) {
  const threads = createSemaphore(threadsMax)
  /** The idle threads, each with the controller that cancels its timer. */
  const idle = new Map<Thread, AbortController>()
  let isClosed = false

  const leaveIdle = (thread: Thread): Thread => {
    idle.get(thread)?.abort()
    idle.delete(thread)
    return thread
  }
  const end = (thread: Thread): void => {
    delete thread.onMessage
    leaveIdle(thread).worker.terminate()
  }
  const take = (): Thread => {
    const [found] = idle.keys()
    if (found !== undefined) return leaveIdle(found)
    const thread: Thread = { worker: startWorker() }
    thread.worker.on('message', (message: MessageFromWorker) => thread.onMessage?.(message))
    thread.worker.on('error', (error: unknown) => {
      end(thread)
      thread.onError?.(error)
    })
    thread.worker.unref()
    return thread
  }
  const putBack = (thread: Thread): void => {
    const timer = new AbortController()
    idle.set(thread, timer)
    if (isClosed) end(thread)
    else void clock.sleep(idleMs, timer.signal).then(() => timer.signal.aborted || end(thread))
  }

  const runJob = (job: Job, signal: AbortSignal): Promise<JobResult> => {
    signal.throwIfAborted()
    const [thread, done] = [take(), new AbortController()]
    const post = (message: MessageToWorker): void => thread.worker.postMessage(message)
    return new Promise<JobResult>((resolve, reject) => {
      let hasWritten = false
      // The writes of a handler belong together, so after the first one the handler decides where to stop.
      const cancel = (settle: () => void): void => {
        if (done.signal.aborted) return
        if (hasWritten) return void post({ type: 'abort' })
        end(thread)
        settle()
      }
      const tooSlow = `the request took more than ${jobMsMax / 1000} s, and has changed nothing: ask for less at once`
      signal.addEventListener('abort', () => cancel(() => reject(signal.reason)), { signal: done.signal })
      void clock
        .sleep(jobMsMax, done.signal)
        .then(() => cancel(() => resolve({ response: errorResponse(errorReply(413, tooSlow)) })))
      thread.onError = reject
      thread.onMessage = (message) => {
        if (message.type === 'call') {
          const { id, call } = message
          hasWritten ||= call.method !== 'get' && call.method !== 'range'
          callStore(kv, call, (entries) => post({ type: 'entries', id, entries }), done.signal).then(
            (value) => post({ type: 'returned', id, value }),
            (error: unknown) => post({ type: 'threw', id, error: encodeError(error) }),
          )
        } else if (message.type === 'probe') {
          void probeMachines(message.question).then((value) => post({ type: 'returned', id: message.id, value }))
        } else if (message.type === 'probe-port') {
          void probePort(message.question).then((value) => post({ type: 'returned', id: message.id, value }))
        } else if (message.type === 'failure') {
          events.apiFailed(decodeError(message.error), { method: job.request.method, path: job.request.path })
        } else {
          done.abort()
          putBack(thread)
          resolve(message.result)
        }
      }
      post({ type: 'job', job, settings })
    }).finally(() => done.abort())
  }

  return {
    /**
     * Runs a job when a thread is free, unless `findRefusal` then gives a result. Rejects if the thread fails, or if the
     * signal fires before the first write.
     */
    run: (job: Job, signal: AbortSignal, findRefusal: () => Promise<JobResult | undefined>): Promise<JobResult> =>
      withPermit(threads, signal, async () => (await findRefusal()) ?? (await runJob(job, signal))),
    /** Ends the idle threads now, and the others after their jobs. */
    close(): void {
      isClosed = true
      for (const thread of idle.keys()) end(thread)
    },
  }
}

/** A `range` passes its entries to `sendPart`, and returns only its revision. */
async function callStore(
  kv: Kv,
  call: StoreCall,
  sendPart: (entries: readonly KvEntry[]) => void,
  signal: AbortSignal,
): Promise<unknown> {
  if (call.method === 'get') return await kv.get(call.key)
  if (call.method === 'put') return await kv.put(call.key, call.value, call.options)
  if (call.method === 'delete') return await kv.delete(call.key, call.options)
  if (call.method === 'deletePrefix') return await kv.deletePrefix(call.key)
  const { entries, revision } = await kv.range(call.key, signal, call.options)
  const part: KvEntry[] = []
  let length = 0
  for (const entry of entries) {
    part.push(entry)
    length += entry.key.length + entry.value.length
    if (length < partLength) continue
    sendPart(part.splice(0))
    length = 0
    await yieldToEventLoop()
  }
  sendPart(part)
  return revision
}
