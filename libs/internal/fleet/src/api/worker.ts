/** The worker thread's side: runs the handlers of costly requests, and reaches the store through the main thread. */
import { type Kv, type KvEntry, KvError, type Revision } from '@cluster/kv'
import type { Clock } from '@cluster/prelude'
import type { ApiContext } from './context.ts'
import { runJob } from './router.ts'
import { createStoreContext } from './store-api.ts'
import type { ApiWorker } from './worker-port.ts'
import {
  decodeError,
  encodeError,
  type MessageFromWorker,
  type MessageToWorker,
  type StoreCall,
} from './worker-protocol.ts'

type PendingCall = { resolve(value: unknown): void; reject(error: Error): void; readonly entries: KvEntry[] }

/** Serves the requests that a fleetd sends to its `startApiWorker`. Call it in that thread, with `parentPort`. */
export function serveApiWorker(port: Pick<ApiWorker, 'postMessage' | 'on'>, clock: Clock): void {
  const post = (message: MessageFromWorker): void => port.postMessage(message)
  const pending = new Map<number, PendingCall>()
  let lastId = 0
  const send = <Value>(call: StoreCall, signal: AbortSignal | undefined, entries: KvEntry[] = []) =>
    new Promise<Value>((resolve, reject) => {
      signal?.throwIfAborted()
      pending.set(++lastId, { resolve, reject, entries })
      post({ type: 'call', id: lastId, call })
    })
  const kv: Kv = {
    async range(key, signal, options) {
      const entries: KvEntry[] = []
      return { revision: await send<Revision>({ method: 'range', key, options }, signal, entries), entries }
    },
    get: (key, signal) => send({ method: 'get', key }, signal),
    put: (key, value, { signal, ...options } = {}) => send({ method: 'put', key, value, options }, signal),
    delete: (key, { signal, ...options } = {}) => send({ method: 'delete', key, options }, signal),
    deletePrefix: (key, signal) => send({ method: 'deletePrefix', key }, signal),
    watch() {
      throw new KvError('kv/invalid-argument', 'a worker thread of the API cannot watch the store')
    },
  }
  const ask = <Value>(messageOf: (id: number) => MessageFromWorker) =>
    new Promise<Value>((resolve, reject) => {
      pending.set(++lastId, { resolve, reject, entries: [] })
      post(messageOf(lastId))
    })
  const probes: Pick<ApiContext, 'probeMachines' | 'probePort'> = {
    probeMachines: (question) => ask((id) => ({ type: 'probe', id, question })),
    probePort: (question) => ask((id) => ({ type: 'probe-port', id, question })),
  }
  const onFailure = (error: unknown): void => post({ type: 'failure', error: encodeError(error) })
  let context: ApiContext | undefined
  let client = new AbortController()

  port.on('message', (message: MessageToWorker) => {
    if (message.type === 'job') {
      const { job, settings } = message
      context ??= { ...createStoreContext({ ...settings, kv, clock, onFailure }), ...settings, ...probes }
      client = new AbortController()
      void runJob({ ...context, daemonFacts: job.daemonFacts }, job, client.signal).then((result) =>
        post({ type: 'result', result }),
      )
    } else if (message.type === 'abort') client.abort()
    else if (message.type === 'entries') pending.get(message.id)?.entries.push(...message.entries)
    else {
      if (message.type === 'returned') pending.get(message.id)?.resolve(message.value)
      else pending.get(message.id)?.reject(decodeError(message.error))
      pending.delete(message.id)
    }
  })
}
