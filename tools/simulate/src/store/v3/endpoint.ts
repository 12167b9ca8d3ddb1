/**
 * The v3 API of one simulated process: the real handlers of `kvd`, called with encoded messages as its gRPC server calls
 * them. This file checks what holds for every method: the errors, the header, and the read index.
 */
import {
  type EtcdErrorName,
  type EtcdMethodName,
  type EtcdRequestInit,
  type EtcdResponse,
  etcdErrors,
  etcdMethods,
  isEtcdError,
  type ResponseHeader,
} from '@cluster/etcd-api'
import { GrpcError, type Method, type MethodHandler, type ServerCall } from '@cluster/grpc'
import { createV3Api, createV3AuthReader, defaultV3Settings, type RunningReplica } from '@cluster/kv-server/internal'
import { silentLogger, silentMeter } from '@cluster/prelude'
import { defaultTiming } from '@cluster/replica/internal'
import { type Process, type SimulationEnvironment, violated } from '@cluster/testing/internal/sim'
import type { History } from '../history.ts'

type ServingMember = {
  readonly name: string
  readonly history: History
  readonly replica: RunningReplica
  readonly process: Process
}

type Environment = {
  readonly world: SimulationEnvironment
  /** As in `MemberEnvironment`. */
  readonly check: (run: () => void) => void
  readonly isDetailed: boolean
}

export type CallOptions = {
  /** The errors that the caller checks itself. Any other error that is not a common one is a violation. */
  readonly refusals?: readonly EtcdErrorName[]
  /** The common name of the client's certificate. Default: a call within the process, which may do everything. */
  readonly user?: string
  /** The client cancels the call after this long. */
  readonly timeoutMs?: number | undefined
}

/** A response; the name of a refusal, which had no effect; or `unknown`, if the request may have had one. */
export type Answer<Name extends EtcdMethodName> = EtcdResponse<Name> | EtcdErrorName | 'unknown'

export type StreamListener<Name extends EtcdMethodName> = {
  /** @param sent `isStalled`: the server had been told to wait for the client */
  readonly onResponse: (
    response: EtcdResponse<Name>,
    sent: { readonly sizeBytes: number; readonly isStalled: boolean },
  ) => void
  /** Not called after `close`. */
  readonly onEnd: (how: 'completed' | 'failed') => void
}

export type ClientStream<Name extends EtcdMethodName> = {
  readonly send: (request: EtcdRequestInit<Name>) => void
  readonly close: () => void
}

/** Small enough that a few events need several fragments. */
export const fragmentBytesMax = 200

const failures: readonly EtcdErrorName[] = [
  'timeout',
  'timeoutLeaderFailure',
  'timeoutConnectionLost',
  'stopped',
  'unhealthy',
  'noLeader',
]
const commonRefusals: readonly EtcdErrorName[] = ['noSpace', 'corrupt', 'tooManyRequests']

const unused = (): never => violated('the simulation is sound', 'its users have no passwords')

export class V3Endpoint {
  readonly name: string
  readonly history: History
  readonly replica: RunningReplica
  readonly world: SimulationEnvironment
  readonly #process: Process
  readonly #environment: Environment
  readonly #findHandler: (path: string) => MethodHandler | undefined
  readonly #closing = new AbortController()
  /** The unary calls that wait for their answer, and the open streams, each with a function that fails it. */
  readonly #open = new Set<{ readonly method: EtcdMethodName; readonly fail: () => void }>()

  constructor({ name, history, replica, process }: ServingMember, environment: Environment) {
    const { world } = environment
    this.name = name
    this.history = history
    this.replica = replica
    this.world = world
    this.#process = process
    this.#environment = environment
    let busyMs = 0
    this.#findHandler = createV3Api({
      replica,
      gate: undefined,
      v2Auth: { isEnabled: false },
      readState: createV3AuthReader(replica.store),
      passwords: { check: unused },
      hasher: { hash: unused, verify: unused },
      settings: { ...defaultV3Settings, fragmentBytesMax, progressNotifyMs: world.pick([150, 1_000]) },
      electionMs: defaultTiming.electionMs,
      closed: this.#closing.signal,
      timers: { after: process.after, nextTurn: (callback) => void process.after(world.random.next(), callback) },
      // Virtual time stands still within a turn, so a time slice would never end.
      monotonicMs: () => {
        busyMs += 3 * world.random.next()
        return world.timeline.nowMs + busyMs
      },
      random: world.random,
      log: silentLogger,
      meter: silentMeter,
    }).findHandler
  }

  /** A paused process counts as serving: it handles its requests when it continues. */
  get isServing(): boolean {
    return this.#process.isAlive && !this.#closing.signal.aborted
  }

  get isPaused(): boolean {
    return this.#process.isPaused
  }

  /** Calls a unary method. */
  call<Name extends EtcdMethodName>(
    method: Name,
    request: EtcdRequestInit<Name>,
    { refusals = [], user, timeoutMs }: CallOptions = {},
  ): Promise<Answer<Name>> {
    const { request: requestType, response: responseType, path } = codecsOf(method)
    const handler = this.#findHandler(path)
    if (handler?.kind !== 'unary') violated('every method has a handler', method)
    if (!this.isServing) return Promise.resolve('unknown')
    const controller = new AbortController()
    if (timeoutMs !== undefined) this.#process.after(timeoutMs, () => controller.abort(cancelled()))
    const call = { metadata: () => undefined, peer: peerOf(user), signal: controller.signal }
    return new Promise((resolve) => {
      const pending = { method, fail: () => resolve('unknown') }
      const settle = (answerOf: () => Answer<Name>): void =>
        this.#environment.check(() => this.#open.delete(pending) && resolve(answerOf()))
      this.#open.add(pending)
      this.#trace(`client → ${this.name} ${method}`, request)
      this.#process.run(() => {
        void Promise.resolve(handler.handle(requestType.encode(request), call)).then(
          (bytes) => settle(() => this.#received(method, responseType.decode(bytes))),
          (error: unknown) => settle(() => this.#classify(method, error, refusals, call.signal)),
        )
      })
    })
  }

  /** Calls a method that needs a read index: the member must have applied all that was committed before the call. */
  async read<Name extends EtcdMethodName>(
    method: Name,
    request: EtcdRequestInit<Name>,
    options?: CallOptions,
  ): Promise<Answer<Name>> {
    const { committedIndex } = this.history.raft
    if (this.replica.appliedIndex < committedIndex) this.world.reach(`a member that lags gets ${method}`)
    const answer = await this.call(method, request, options)
    if (typeof answer !== 'string' && this.replica.appliedIndex < committedIndex)
      violated('linearizability', `${this.name} answers ${method} before it has applied entry ${committedIndex}`)
    return answer
  }

  /**
   * Opens a stream.
   *
   * @param stallMsMax after some responses, the client does not read for up to this long
   */
  open<Name extends EtcdMethodName>(
    method: Name,
    { onResponse, onEnd }: StreamListener<Name>,
    { stallMsMax = 0, requiresLeader = false, onOutput = (): void => undefined } = {},
  ): ClientStream<Name> {
    const { request: requestType, response: responseType, path } = codecsOf(method)
    const handler = this.#findHandler(path)
    if (handler?.kind !== 'stream') violated('every method has a handler', method)
    const [process, { world, check }] = [this.#process, this.#environment]
    const controller = new AbortController()
    const { signal } = controller
    const requests = createRequestQueue(signal)
    const end = (how: () => 'completed' | 'failed'): void => check(() => this.#open.delete(stream) && onEnd(how()))
    const stream = { method, fail: () => end(() => 'failed') }
    let stall: Promise<void> | undefined
    const mayStall = (): void => {
      if (stall !== undefined || stallMsMax === 0 || !world.chance(0.3)) return
      stall = new Promise((resolve) =>
        process.after(stallMsMax * world.random.next() ** 2, () => {
          stall = undefined
          resolve()
        }),
      )
    }
    const send = (bytes: Uint8Array): boolean => {
      if (!this.#open.has(stream)) return true
      onOutput()
      const sent = { sizeBytes: bytes.length, isStalled: stall !== undefined }
      check(() => onResponse(this.#received(method, responseType.decode(bytes)), sent))
      mayStall()
      return stall === undefined
    }
    const metadata = (name: string) => (name === 'hasleader' && requiresLeader ? 'true' : undefined)
    const drained = (): Promise<void> => {
      onOutput()
      // A snapshot here is smaller than one of its messages, so the server has sent nothing when it waits.
      if (method === 'snapshot') mayStall()
      return stall ?? Promise.resolve()
    }
    this.#open.add(stream)
    process.run(() => {
      void handler.handle({ metadata, peer: undefined, signal, requests: requests.read(), send, drained }).then(
        () => end(() => 'completed'),
        (error: unknown) =>
          end(() => {
            this.#classify(method, error, [], signal)
            return 'failed'
          }),
      )
    })
    return {
      send: (request) => {
        this.#trace(`client → ${this.name} ${method}`, request)
        process.run(() => requests.push(requestType.encode(request)))
      },
      close: () => {
        this.#open.delete(stream)
        process.run(() => controller.abort(cancelled()))
      },
    }
  }

  #received<Response>(method: EtcdMethodName, response: Response): Response {
    const { status, v3 } = this.replica
    this.#trace(`${this.name} → client ${method}`, response)
    this.history.mvcc.observe(v3.store)
    const { header } = response as { readonly header?: ResponseHeader }
    // Some responses have no header, or an empty one.
    if (!header?.memberId) return response
    const isOwn = header.memberId.toString(16) === status.memberId && header.clusterId.toString(16) === status.clusterId
    if (!isOwn || header.revision > v3.store.revision)
      violated('a header describes its member', `${this.name} answers ${method} with ${show(header)}`)
    return response
  }

  #classify(method: EtcdMethodName, error: unknown, refusals: readonly EtcdErrorName[], signal: AbortSignal) {
    if (!(error instanceof GrpcError)) throw error
    this.#trace(`${this.name} → client ${method}`, error.message)
    this.history.mvcc.observe(this.replica.v3.store)
    const refusal = [...refusals, ...commonRefusals].find((name) => isEtcdError(error, name))
    if (refusal !== undefined) return refusal
    if (signal.aborted || failures.some((name) => error.details === etcdErrors[name][1])) return 'unknown'
    return violated('answers match the model', `${this.name} refuses ${method} with "${error.message}"`)
  }

  #trace(what: string, message: unknown): void {
    if (this.#environment.isDetailed) this.world.say(`${what} ${show(message)}`)
  }

  /** Describes a call that has no answer yet. Streams that a client keeps open do not count. */
  findUnanswered(): string | undefined {
    const call = [...this.#open].find(({ method }) => method !== 'watch' && method !== 'leaseKeepAlive')
    return call && `${call.method} at ${this.name} gets no answer`
  }

  /** The start of a graceful shutdown, which ends all streams. */
  shutDown(): void {
    this.#closing.abort()
  }

  /** The process has ended, so its clients lose their connections. */
  end(): void {
    for (const { fail } of this.#open) fail()
    this.#open.clear()
  }
}

// The cast is safe: the types of requests and responses are derived from this table.
const codecsOf = <Name extends EtcdMethodName>(name: Name) =>
  etcdMethods[name] as unknown as Method<EtcdRequestInit<Name>, EtcdResponse<Name>>

const cancelled = (): GrpcError => new GrpcError('grpc/cancelled', 'the client has cancelled the call')

const peerOf = (commonName: string | undefined): ServerCall['peer'] =>
  commonName === undefined
    ? undefined
    : { kind: 'tcp', address: '127.0.0.1', port: 1, certificate: { commonName, fingerprint256: '' } }

/** The requests of a stream, as `ServerStream.requests` gives them. */
function createRequestQueue(signal: AbortSignal) {
  const queued: Buffer[] = []
  let wake: (() => void) | undefined
  signal.addEventListener('abort', () => wake?.())
  return {
    push(bytes: Buffer): void {
      queued.push(bytes)
      wake?.()
    },
    async *read(): AsyncGenerator<Buffer> {
      for (;;) {
        signal.throwIfAborted()
        const bytes = queued.shift()
        if (bytes !== undefined) yield bytes
        else
          await new Promise<void>((resolve) => {
            wake = resolve
          })
      }
    },
  }
}

/** A message on one line, without empty fields. Bytes that are not text, such as values, are shown by their length. */
export function show(value: unknown): string {
  if (value instanceof Uint8Array) {
    const text = Buffer.from(value).toString('latin1')
    return /^[!-~]*$/.test(text) ? text : `(${value.length} bytes)`
  }
  if (Array.isArray(value)) return `[${value.map(show).join(', ')}]`
  if (typeof value !== 'object' || value === null) return String(value)
  const fields = Object.entries(value).filter(([, field]) => field && field.length !== 0)
  return `{${fields.map(([name, field]) => `${name} ${show(field)}`).join(', ')}}`
}
