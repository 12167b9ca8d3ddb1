/** The v3 API over a replica in memory, for the tests of this folder. */
import { createEtcdApi, type EtcdApi, type EtcdRequestInit, type EtcdResponse, etcdMethods } from '@cluster/etcd-api'
import { createLocalChannel, type MethodHandler, type StreamingMethod } from '@cluster/grpc'
import type { HttpPeer } from '@cluster/http'
import { silentLogger, silentMeter } from '@cluster/prelude'
import { onTestFinished } from 'vitest'
import { createBlockingHasher } from '../../src/auth/bcrypt-hasher.ts'
import { createV3AuthReader } from '../../src/auth/v3-state.ts'
import { createV3Api, type V3ApiOptions } from '../../src/v3/api.ts'
import { defaultV3Settings } from '../../src/v3/settings.ts'
import { createMemoryReplica } from '../memory-replica.ts'

export const bytes = (text: string): Buffer => Buffer.from(text, 'latin1')
export const all = { key: bytes('\0'), rangeEnd: bytes('\0') }
export const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

/** A client with a certificate of this name. */
export const peerNamed = (commonName: string): HttpPeer => ({
  kind: 'tcp',
  address: '192.0.2.1',
  port: 1,
  certificate: { commonName, fingerprint256: '' },
})

/** Timers wait for `fireTimers`. `delaysMs` has the delay of each that was started. */
export function open(options: Partial<V3ApiOptions> = {}, replica = createMemoryReplica({ keepsProposed: false })) {
  const closing = new AbortController()
  const timers = new Set<() => void>()
  const delaysMs: number[] = []
  onTestFinished(() => closing.abort())
  const { findHandler, local, flushMetrics } = createV3Api({
    replica,
    gate: undefined,
    readState: createV3AuthReader(replica.store),
    passwords: { check: () => undefined },
    hasher: createBlockingHasher(),
    v2Auth: { isEnabled: false },
    settings: defaultV3Settings,
    electionMs: 1000,
    closed: closing.signal,
    timers: {
      nextTurn: (task) => void setImmediate(task),
      after: (ms, task) => {
        delaysMs.push(ms)
        timers.add(task)
        return () => timers.delete(task)
      },
    },
    monotonicMs: () => 0,
    log: silentLogger,
    meter: silentMeter,
    ...options,
  })
  const { store } = replica.v3
  return {
    replica,
    store,
    closing,
    findHandler,
    local,
    flushMetrics,
    timers,
    delaysMs,
    api: createEtcdApi(createLocalChannel(findHandler)),
    apiOf: (peer: HttpPeer) => createEtcdApi(createLocalChannel(findHandler, peer)),
    put: (key: string, size = 1) => store.apply({ kind: 'put', key, value: new Uint8Array(size) }, { timeMs: 0 }),
    fireTimers: (): void => {
      const due = [...timers]
      timers.clear()
      for (const task of due) task()
    },
  }
}

type Create = NonNullable<EtcdRequestInit<'watch'>['createRequest']>

export async function watch(api: EtcdApi, createRequest: Create, metadata: Record<string, string> = {}) {
  const stream = await api.watch({ metadata })
  const responses = stream[Symbol.asyncIterator]()
  const next = async () => {
    const { done, value } = await responses.next()
    if (done === true) throw new Error('the stream has ended')
    return value
  }
  stream.send({ createRequest })
  return { send: stream.send, next, created: await next() }
}

/** Lets all work finish that waits only for turns of the event loop. */
export async function settle(): Promise<void> {
  for (let turn = 0; turn < 20; turn += 1) await nextTurn()
}

/** Opens a stream whose client can stop reading. `responses` has all that the server has sent, read or not. */
export async function openSlowStream<Name extends 'watch' | 'leaseKeepAlive' | 'snapshot'>(
  findHandler: (path: string) => MethodHandler | undefined,
  name: Name,
) {
  const method = etcdMethods[name] as unknown as StreamingMethod<EtcdRequestInit<Name>, EtcdResponse<Name>>
  const handler = findHandler(method.path)
  if (handler?.kind !== 'stream') throw new Error(`${name} is no stream`)
  const responses: EtcdResponse<Name>[] = []
  let stall: Promise<void> | undefined
  let release = (): void => undefined
  const send = (response: Uint8Array): boolean => responses.push(method.response.decode(response)) > 0 && !stall
  const handle: typeof handler.handle = (stream) => handler.handle({ ...stream, send, drained: async () => stall })
  const leaving = new AbortController()
  const stream = await createLocalChannel(() => ({ ...handler, handle })).open(method, { signal: leaving.signal })
  return {
    responses,
    send: stream.send,
    leave: () => leaving.abort(),
    stopReading: (): void => {
      stall = new Promise((resolve) => {
        release = resolve
      })
    },
    resumeReading: (): void => {
      stall = undefined
      release()
    },
  }
}
