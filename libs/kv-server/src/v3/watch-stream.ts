/**
 * The watchers of one Watch stream. Nothing is buffered here: events are taken from the store only while the client
 * reads, and a watcher that falls behind catches up from the history.
 */
import { type EtcdRequest, type EtcdResponseInit, etcdError } from '@cluster/etcd-api'
import { GrpcError, type ServerStream } from '@cluster/grpc'
import type { MvccWatcher, WatchBatch, WatchEvent } from '@cluster/kv-store'
import { systemRandom } from '@cluster/prelude'
import { serverLimits } from '../limits.ts'
import type { V3Context } from './context.ts'
import { grpcCodeName } from './errors.ts'
import { toKeyRange } from './kv-codec.ts'
import { type WatchBudget, watcherBytesOf } from './watch-budget.ts'
import { encodeWatchId, type WatchEncoder } from './watch-encoder.ts'

type WatchCall = ServerStream<EtcdRequest<'watch'>, EtcdResponseInit<'watch'> | Uint8Array>
type CreateRequest = NonNullable<EtcdRequest<'watch'>['createRequest']>

/** What the streams of a server share. */
export type WatchStreamPorts = {
  readonly encoder: WatchEncoder
  readonly budget: WatchBudget
  /** Asks for one call of `sendNext`, in a later turn of the event loop. */
  readonly schedule: (stream: WatchStream) => void
}

type Watcher = {
  readonly id: bigint
  readonly encodedId: Uint8Array
  readonly source: MvccWatcher
  readonly startRevision: number
  readonly allowsFragments: boolean
  readonly wantsProgress: boolean
  readonly isAllowed: () => boolean
  readonly budgetBytes: number
  /** `active`: it has sent events in this interval of progress notifications. `due`: it was idle for a whole one. */
  progress: 'active' | 'idle' | 'due'
  /** The server has cancelled it. As in etcd, its ID stays taken until the client cancels it too. */
  isCancelled: boolean
}

/** The ID of a response that is about no watcher, or about all. */
const noWatchId = -1n
/** A watcher that catches up gets its history in responses of about this size. */
const catchUpBytes = 3 * 2 ** 20
const catchUpEvents = 1000

export class WatchStream {
  readonly #context: V3Context
  readonly #call: WatchCall
  readonly #ports: WatchStreamPorts
  readonly #watchers = new Map<bigint, Watcher>()
  /** The watchers that have something to send, in the order of their turns. All others are synced. */
  readonly #pending = new Set<Watcher>()
  #turns: Iterator<Watcher> | undefined
  #nextId = 0n
  #isBlocked = false
  #isProgressRequested = false
  #cancelProgressTimer: (() => void) | undefined

  constructor(context: V3Context, call: WatchCall, ports: WatchStreamPorts) {
    this.#context = context
    this.#call = call
    this.#ports = ports
  }

  create(request: CreateRequest): void {
    const { store, access, header } = this.#context
    const given = toKeyRange(request)
    const range = { key: given.key === '' ? '\0' : given.key, rangeEnd: given.rangeEnd }
    const budgetBytes = watcherBytesOf(range)
    const cancelReason = this.#refusalOf(range, request.watchId) ?? this.#reserve(budgetBytes)
    if (cancelReason !== undefined) {
      this.#send({ header: header(), watchId: noWatchId, created: true, canceled: true, cancelReason })
      return
    }
    const { startRevision, prevKv, filters } = request
    const id = request.watchId === 0n ? this.#freeId() : request.watchId
    // No spread: V8 would give each of these objects a shape of its own, which makes every change eight times slower.
    const wanted = {
      key: range.key,
      rangeEnd: range.rangeEnd,
      startRevision,
      prevKv,
      noPut: filters.includes('NOPUT'),
      noDelete: filters.includes('NODELETE'),
    }
    const watcher: Watcher = {
      id,
      encodedId: encodeWatchId(id),
      source: store.watch(wanted, () => this.#wake(watcher)),
      startRevision,
      allowsFragments: request.fragment,
      wantsProgress: request.progressNotify,
      isAllowed: access.holdRights(this.#call, range),
      budgetBytes,
      progress: 'idle',
      isCancelled: false,
    }
    this.#watchers.set(id, watcher)
    this.#send({ header: header(), watchId: id, created: true })
    if (!watcher.source.isSynced) this.#wake(watcher)
    if (watcher.wantsProgress && this.#cancelProgressTimer === undefined) this.#startProgressTimer()
  }

  /** An unknown ID gets no answer. */
  cancel(watchId: bigint): void {
    const watcher = this.#watchers.get(watchId)
    if (watcher === undefined) return
    this.#remove(watcher)
    this.#send({ header: this.#context.header(), watchId, canceled: true })
    this.#answerProgressRequest()
  }

  /** Sends the store's revision as soon as all events up to it are sent. etcd drops the request if some are not. */
  requestProgress(): void {
    this.#isProgressRequested = true
    this.#answerProgressRequest()
  }

  close(): void {
    this.#cancelProgressTimer?.()
    for (const watcher of this.#watchers.values()) this.#remove(watcher)
  }

  /** Sends for the watcher whose turn it is, and schedules the next turn. */
  sendNext(): void {
    if (this.#isBlocked) return
    const watcher = this.#nextPending()
    if (watcher !== undefined) this.#sendFor(watcher)
    if (this.#pending.size > 0) this.#ports.schedule(this)
    else this.#answerProgressRequest()
  }

  /** Keeps one iterator, because a new one would skip all deleted entries of the set again. */
  #nextPending(): Watcher | undefined {
    if (this.#pending.size === 0) return undefined
    this.#turns ??= this.#pending.values()
    const watcher: Watcher = this.#turns.next().value
    this.#pending.delete(watcher)
    if (this.#pending.size === 0) this.#turns = undefined
    return watcher
  }

  #sendFor(watcher: Watcher): void {
    const { header } = this.#context
    const { id: watchId, source, encodedId } = watcher
    if (!watcher.isAllowed()) {
      this.#cancelFromServer(watcher, { header: header(), cancelReason: describeAsGo(etcdError('permissionDenied')) })
      return
    }
    const batch = takeBatch(source)
    if (batch.kind === 'compacted') {
      this.#cancelFromServer(watcher, { header: header(0), compactRevision: batch.compactRevision })
      return
    }
    const { events, revision } = batch
    if (bytesOf(events) > serverLimits.responseBytesMax) {
      const error = new GrpcError(
        'grpc/resource-exhausted',
        'etcdserver: the events of a revision exceed 2 GiB; list the keys, and watch from there',
      )
      this.#cancelFromServer(watcher, { header: header(), cancelReason: describeAsGo(error) })
      return
    }
    const { encoder } = this.#ports
    if (events.length > 0) {
      watcher.progress = 'active'
      if (!watcher.allowsFragments) this.#send(encoder.whole(encodedId, revision, events))
      else for (const fragment of encoder.fragments(encodedId, revision, events)) this.#send(fragment)
    }
    if (!source.isSynced) this.#pending.add(watcher)
    else if (watcher.progress === 'due') {
      watcher.progress = 'idle'
      if (this.#hasStarted(watcher)) this.#send({ header: header(), watchId })
    }
  }

  #answerProgressRequest(): void {
    if (!this.#isProgressRequested || this.#pending.size > 0) return
    this.#isProgressRequested = false
    let hasWatcher = false
    for (const watcher of this.#watchers.values()) {
      if (watcher.isCancelled) continue
      if (!this.#hasStarted(watcher)) return
      hasWatcher = true
    }
    if (hasWatcher) this.#send({ header: this.#context.header(), watchId: noWatchId })
  }

  /** A client resumes after the revision of a progress response, which must not take it before its start revision. */
  #hasStarted({ startRevision }: Watcher): boolean {
    return this.#context.store.revision + 1 >= startRevision
  }

  #startProgressTimer(): void {
    const { timers, settings, random = systemRandom } = this.#context
    // The jitter keeps streams that were opened together from being notified together.
    this.#cancelProgressTimer = timers.after(settings.progressNotifyMs * (1 + random.next() / 10), () => {
      for (const watcher of this.#watchers.values()) {
        if (!watcher.wantsProgress || watcher.isCancelled) continue
        watcher.progress = watcher.progress === 'active' ? 'idle' : 'due'
        if (watcher.progress === 'due') this.#wake(watcher)
      }
      this.#startProgressTimer()
    })
  }

  #wake(watcher: Watcher): void {
    this.#pending.add(watcher)
    if (!this.#isBlocked) this.#ports.schedule(this)
  }

  #send(response: EtcdResponseInit<'watch'> | Uint8Array): void {
    if (this.#call.send(response) || this.#isBlocked) return
    this.#isBlocked = true
    void this.#call.drained().then(() => {
      this.#isBlocked = false
      this.#ports.schedule(this)
    })
  }

  #refusalOf(range: { readonly key: string; readonly rangeEnd: string }, id: bigint): string | undefined {
    const denial = this.#context.access.check(this.#call, { kind: 'watch', range })
    if (denial !== undefined) return describeAsGo(denial)
    const { key, rangeEnd } = range
    if (rangeEnd !== '' && rangeEnd !== '\0' && rangeEnd <= key) return 'mvcc: watcher range is empty'
    return id !== 0n && this.#watchers.has(id) ? 'mvcc: duplicate watch ID provided on the WatchStream' : undefined
  }

  /** Takes a watcher's share of the budget, or returns why there is none. */
  #reserve(bytes: number): string | undefined {
    if (this.#ports.budget.take(bytes)) return undefined
    return describeAsGo(
      new GrpcError('grpc/resource-exhausted', 'etcdserver: too many watchers; cancel some, or watch a prefix'),
    )
  }

  #freeId(): bigint {
    while (this.#watchers.has(this.#nextId)) this.#nextId += 1n
    return this.#nextId++
  }

  #cancelFromServer(watcher: Watcher, why: EtcdResponseInit<'watch'>): void {
    watcher.isCancelled = true
    watcher.source.close()
    this.#send({ ...why, watchId: watcher.id, canceled: true })
  }

  #remove(watcher: Watcher): void {
    watcher.source.close()
    this.#watchers.delete(watcher.id)
    this.#pending.delete(watcher)
    this.#ports.budget.release(watcher.budgetBytes)
  }
}

/** Takes a watcher's next events. If they are few but large, it takes more, as etcd sends a history in one response. */
function takeBatch(source: MvccWatcher): WatchBatch {
  const first = source.take()
  if (first.kind === 'compacted' || first.events.length === 0 || source.isSynced) return first
  let { events, revision } = first
  while (!source.isSynced && events.length < catchUpEvents && bytesOf(events) < catchUpBytes) {
    const next = source.take()
    // The client resumes after the events that it has, and learns of the compaction with the next batch.
    if (next.kind === 'compacted') break
    revision = next.revision
    if (next.events.length === 0) break
    events = events.concat(next.events)
  }
  return { kind: 'events', events, revision }
}

const bytesOf = (events: readonly WatchEvent[]): number =>
  events.reduce((sum, { kv, prevKv }) => sum + kv.length + (prevKv?.length ?? 0), 0)

/** An error as Go's gRPC prints it. Clients compare a `cancel_reason` with this text. */
const describeAsGo = ({ code, message }: GrpcError): string =>
  `rpc error: code = ${grpcCodeName(code)} desc = ${message}`
