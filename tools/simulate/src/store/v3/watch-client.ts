/**
 * A client with one Watch stream (docs/rules/etcd-v3.md §5). It creates and cancels watchers, asks for progress, reads
 * slowly, and resumes at another member. Each response is checked against the history.
 */
import type { EtcdRequestInit, EtcdResponse, WatchEvent } from '@cluster/etcd-api'
import { violated } from '@cluster/testing/internal/sim'
import { type ClientStream, fragmentBytesMax, show, type V3Endpoint } from './endpoint.ts'
import { bytes, ranges } from './kv-calls.ts'
import { contains, type Range, textOf } from './model.ts'
import type { Change } from './mvcc-checker.ts'

type Response = EtcdResponse<'watch'>
type CreateRequest = NonNullable<EtcdRequestInit<'watch'>['createRequest']> & Range & { readonly startRevision: number }

type Watcher = {
  readonly request: CreateRequest
  /** The client has all events before this revision. 0 until a watcher without a start revision is created. */
  nextRevision: number
  /** The events of the fragments so far. */
  readonly partial: WatchEvent[]
  /** The server has cancelled it. Its ID stays taken until the client cancels it too. */
  isCompacted: boolean
  isCancelling: boolean
}

/** What the client knows of one stream. */
type Session = {
  readonly endpoint: V3Endpoint
  readonly stream: ClientStream<'watch'>
  /** The server answers these in order. */
  readonly creating: Watcher[]
  readonly watchers: Map<bigint, Watcher>
  unansweredProgressRequests: number
  /** Whether the server must answer a progress request. It may drop one if the watchers change meanwhile. */
  isProgressDue: boolean
}

const watchersMax = 4
const noWatchId = -1n
const emptyRange = { key: bytes('b'), rangeEnd: bytes('a') }

export class WatchClient {
  #session: Session | undefined
  /** The watchers to create on the next stream. */
  #resumable: readonly CreateRequest[] = []

  /** Undefined between two streams. */
  get endpoint(): V3Endpoint | undefined {
    return this.#session?.endpoint
  }

  /** Opens a stream, and resumes each watcher after the last revision that it was told. */
  connect(endpoint: V3Endpoint): void {
    const { world, replica } = endpoint
    this.disconnect()
    const stream = endpoint.open(
      'watch',
      { onResponse: (response, sent) => receive(session, response, sent), onEnd: () => this.disconnect() },
      { stallMsMax: world.pick([0, 100, 1_500]), requiresLeader: world.chance(0.2) },
    )
    const session: Session = {
      endpoint,
      stream,
      creating: [],
      watchers: new Map(),
      unansweredProgressRequests: 0,
      isProgressDue: false,
    }
    this.#session = session
    for (const request of this.#resumable) {
      if (request.startRevision > replica.v3.store.revision + 1) world.reach('a watcher resumes at a member that lags')
      create(session, request)
    }
    if (this.#resumable.length === 0) create(session, draw(endpoint))
    if (world.chance(0.5)) this.requestProgress()
  }

  disconnect(): void {
    if (this.#session === undefined) return
    const { stream, watchers, creating } = this.#session
    this.#session = undefined
    stream.close()
    this.#resumable = [...watchers.values(), ...creating]
      .filter(({ isCancelling }) => !isCancelling)
      .map(({ request, nextRevision }) => ({ ...request, watchId: 0n, startRevision: nextRevision }))
  }

  /** Sends a random request. */
  act(): void {
    const session = this.#session
    if (session === undefined) return
    const { endpoint, watchers, creating } = session
    const { world } = endpoint
    if (world.chance(0.4)) this.requestProgress()
    else if (watchers.size + creating.length < watchersMax) create(session, draw(endpoint))
    else cancel(session, world.pick([...watchers.keys(), 99n]))
  }

  requestProgress(): void {
    const session = this.#session
    if (session === undefined) return
    const { revision } = session.endpoint.replica.v3.store
    const all = [...session.watchers.values()]
    const isSteady = ({ request, isCancelling }: Watcher): boolean =>
      !isCancelling && request.startRevision <= revision + 1
    session.isProgressDue = all.length > 0 && session.creating.length === 0 && all.every(isSteady)
    session.unansweredProgressRequests += 1
    session.stream.send({ progressRequest: {} })
  }

  /** Describes something that the server still has to send. */
  findOutstanding(): string | undefined {
    if (this.#session === undefined) return 'a watch client has no stream'
    const { endpoint, creating, watchers, isProgressDue } = this.#session
    const { revision } = endpoint.history.mvcc
    const who = `a watcher at ${endpoint.name}`
    if (creating.length > 0) return `${who} is not created`
    for (const watcher of watchers.values()) {
      if (watcher.isCancelling) return `${who} is not cancelled`
      if (changesFor(endpoint, watcher, revision).length > 0)
        return `${who} gets no events from ${watcher.nextRevision}`
      if (watcher.request.progressNotify && watcher.nextRevision <= revision) return `${who} gets no progress`
    }
    return isProgressDue ? `a progress request at ${endpoint.name} gets no answer` : undefined
  }
}

function draw({ world, replica }: V3Endpoint): CreateRequest {
  const { revision, compactRevision } = replica.v3.store
  const start = world.pick([
    revision + 3,
    revision,
    revision - 5,
    compactRevision - 1,
    compactRevision,
    compactRevision + 1,
  ])
  return {
    ...(world.chance(0.03) ? emptyRange : world.pick(ranges)),
    startRevision: world.chance(0.3) ? 0 : Math.max(1, start),
    watchId: world.pick([0n, 0n, 1n, 2n, 3n]),
    filters: world.pick([[], [], [], ['NOPUT'], ['NODELETE']] as const),
    prevKv: world.chance(0.6),
    fragment: world.chance(0.4),
    progressNotify: world.chance(0.5),
  }
}

function create(session: Session, request: CreateRequest): void {
  const nextRevision = request.startRevision
  session.creating.push({ request, nextRevision, partial: [], isCompacted: false, isCancelling: false })
  session.isProgressDue = false
  session.stream.send({ createRequest: request })
}

/** An unknown ID must get no answer. */
function cancel(session: Session, watchId: bigint): void {
  const watcher = session.watchers.get(watchId)
  if (watcher?.isCancelling) return
  if (watcher !== undefined) watcher.isCancelling = true
  if ([...session.watchers.values()].every(({ isCancelling }) => isCancelling)) session.isProgressDue = false
  session.stream.send({ cancelRequest: { watchId } })
}

function receive(session: Session, response: Response, sent: { sizeBytes: number; isStalled: boolean }): void {
  const { endpoint, watchers } = session
  const { watchId, events, created, canceled } = response
  const revision = response.header?.revision ?? 0
  const fail = (invariant: string): never => violated(invariant, `${endpoint.name} sends ${show(response)}`)
  if (created) {
    onCreated(session, response, fail)
    return
  }
  if (watchId === noWatchId) {
    if (session.unansweredProgressRequests-- === 0) fail('progress is sent only on request')
    session.isProgressDue = false
    endpoint.world.reach('a progress request is answered')
    for (const watcher of watchers.values()) if (!watcher.isCompacted) onProgress(endpoint, watcher, revision)
    return
  }
  const watcher = watchers.get(watchId) ?? fail('a cancelled watcher gets nothing')
  if (canceled && response.compactRevision === 0) {
    if (!watcher.isCancelling || response.cancelReason !== '') fail('a watcher is cancelled only for a reason')
    watchers.delete(watchId)
  } else if (watcher.isCompacted) fail('a cancelled watcher gets nothing')
  else if (canceled) onCompacted(session, watcher, response, fail)
  else if (events.length === 0) {
    if (!watcher.request.progressNotify) fail('progress is sent only on request')
    endpoint.world.reach('a watcher is notified of progress')
    onProgress(endpoint, watcher, revision)
  } else {
    if (sent.isStalled && watcher.partial.length === 0) fail('a client that does not read gets no more events')
    const isTooLarge = sent.sizeBytes > fragmentBytesMax && events.length > 1
    if (watcher.request.fragment ? isTooLarge : response.fragment) fail('responses are fragmented as requested')
    watcher.partial.push(...events)
    if (response.fragment) endpoint.world.reach('a watch response is fragmented')
    else onEvents(endpoint, watcher, revision)
  }
}

function onCreated({ creating, watchers }: Session, response: Response, fail: (invariant: string) => never): void {
  const { watchId, canceled, header } = response
  const watcher = creating.shift() ?? fail('every call gets one answer')
  const { watchId: wanted, key } = watcher.request
  const isInvalid = key === emptyRange.key || (!!wanted && watchers.has(wanted))
  if (canceled !== isInvalid) fail('only an empty range or a taken ID is refused')
  if (canceled) return
  if (watchers.has(watchId) || watchId !== (wanted || watchId)) fail('each watcher has its own ID')
  watcher.nextRevision ||= (header?.revision ?? 0) + 1
  watchers.set(watchId, watcher)
}

/** The client skips what it has missed, as if it had listed the keys. */
function onCompacted(session: Session, watcher: Watcher, response: Response, fail: (invariant: string) => never): void {
  const { world, replica } = session.endpoint
  const { compactRevision, watchId } = response
  // The changes at the compacted revision are kept, but not their previous values.
  const neededRevision = watcher.nextRevision - Number(watcher.request.prevKv)
  if (neededRevision >= compactRevision || compactRevision !== replica.v3.store.compactRevision)
    fail('a watcher is cancelled only for a reason')
  world.reach('a v3 watcher is compacted')
  watcher.isCompacted = true
  if (watcher.isCancelling) return
  cancel(session, watchId)
  create(session, { ...watcher.request, watchId: 0n, startRevision: compactRevision + world.pick([0, 1]) })
}

/** The changes that a watcher has not got yet, up to a revision. */
function changesFor({ history }: V3Endpoint, { request, nextRevision }: Watcher, revision: number): readonly Change[] {
  return history.mvcc
    .changesIn(nextRevision, revision)
    .filter(({ kv }) => contains(request, kv.key) && !request.filters?.includes(kv.version > 0 ? 'NOPUT' : 'NODELETE'))
}

function onProgress(endpoint: V3Endpoint, watcher: Watcher, revision: number): void {
  const what = `${endpoint.name} reports revision ${revision} to a watcher at ${watcher.nextRevision}`
  const [unsent] = changesFor(endpoint, watcher, revision)
  if (unsent !== undefined) violated('no progress before its events', `${what}, before ${textOf(unsent.kv)}`)
  if (revision + 1 < watcher.nextRevision) violated('progress never goes back', what)
  watcher.nextRevision = revision + 1
}

function onEvents(endpoint: V3Endpoint, watcher: Watcher, revision: number): void {
  const { request, nextRevision } = watcher
  const { compactRevision } = endpoint.replica.v3.store
  const events = watcher.partial.splice(0)
  /** Only a watcher that chose to start at the compacted revision may get its changes without previous values. */
  const mayLackPrevious = (modRevision: number): boolean =>
    modRevision === request.startRevision && modRevision <= compactRevision
  const expected = changesFor(endpoint, watcher, revision).map(({ kv, prevKv }, at) => {
    const hasPrevious = request.prevKv && (events[at]?.prevKv !== undefined || !mayLackPrevious(kv.modRevision))
    return eventText({ type: kv.version > 0 ? 'PUT' : 'DELETE', kv, prevKv: hasPrevious ? prevKv : undefined })
  })
  if (events.map(eventText).join() !== expected.join()) {
    const who = `a watcher at ${endpoint.name}, from ${nextRevision} to ${revision},`
    violated('watches are in order and complete', `${who} got [${events.map(eventText)}], not [${expected}]`)
  }
  watcher.nextRevision = revision + 1
}

const eventText = ({ type, kv, prevKv }: WatchEvent): string => `${type} ${textOf(kv)} after ${textOf(prevKv)}`
