/** Hashes passwords in one worker thread, so that bcrypt does not block the event loop. The queue is bounded. */

import type { Worker } from 'node:worker_threads'
import { createHandle, type Handle } from '@cluster/prelude'
import { systemTimers, type Timers } from '@cluster/replica/internal'
import { KvServerError } from '../errors.ts'
import type { PasswordHasher } from './passwords.ts'
import type { PasswordTask, PasswordTaskResult } from './passwords-worker.ts'

export type WorkerHasherOptions = {
  /** Starts the worker: its entry must call `runPasswordsWorker(parentPort)`. */
  readonly spawn: () => Worker
  /** The maximum number of passwords queued for hashing; each takes about 60 ms. */
  readonly queueMax?: number
  readonly timers?: Pick<Timers, 'after'>
}

/** An idle thread ends after this time, to free its memory. */
const idleMs = 30_000

type Waiter = { readonly resolve: (result: string | boolean) => void; readonly reject: (error: Error) => void }
type Thread = { readonly worker: Worker; readonly waiters: Map<number, Waiter> }

/** Creates a hasher whose thread runs only while passwords arrive. `close` ends it, and rejects the pending tasks. */
export function createWorkerHasher(options: WorkerHasherOptions): PasswordHasher & Handle {
  const { spawn, queueMax = 512, timers = systemTimers } = options
  let thread: Thread | undefined
  let cancelIdleEnd: (() => void) | undefined
  let lastId = 0
  let isClosed = false

  const start = (): Thread => {
    const started: Thread = { worker: spawn(), waiters: new Map() }
    // Pending tasks keep the process alive; an idle thread does not.
    started.worker.unref()
    const fail = (cause: unknown): void => {
      if (thread === started) thread = undefined
      const error = new KvServerError('kv-server/thread-died', 'the thread that hashes passwords has ended', {
        hint: 'the next password starts another one; if this happens again, check the cause',
        cause,
      })
      for (const waiter of started.waiters.values()) waiter.reject(error)
      started.waiters.clear()
    }
    started.worker.on('message', (done: PasswordTaskResult) => {
      const waiter = started.waiters.get(done.id)
      started.waiters.delete(done.id)
      if (started.waiters.size === 0) {
        started.worker.unref()
        cancelIdleEnd = timers.after(idleMs, () => {
          if (thread === started) thread = undefined
          void started.worker.terminate()
        })
      }
      waiter?.resolve(done.result)
    })
    started.worker.on('error', fail)
    started.worker.on('exit', () => fail(undefined))
    return started
  }

  const ask = (task: (id: number) => PasswordTask): Promise<string | boolean> => {
    if (isClosed) throw new KvServerError('kv-server/closed', 'passwords are no longer hashed: the store was closed')
    if (thread !== undefined && thread.waiters.size >= queueMax) {
      const hint = 'look for a client that keeps sending wrong passwords'
      const message = `${queueMax} passwords are already waiting to be hashed`
      throw new KvServerError('kv-server/too-many-passwords', message, { hint })
    }
    cancelIdleEnd?.()
    thread ??= start()
    const { worker, waiters } = thread
    lastId += 1
    const id = lastId
    return new Promise((resolve, reject) => {
      waiters.set(id, { resolve, reject })
      worker.ref()
      worker.postMessage(task(id))
    })
  }

  return {
    hash: async (password) => String(await ask((id) => ({ id, kind: 'hash', password }))),
    verify: async (password, hash) => (await ask((id) => ({ id, kind: 'verify', password, hash }))) === true,
    ...createHandle(async () => {
      isClosed = true
      cancelIdleEnd?.()
      await thread?.worker.terminate()
    }),
  }
}
