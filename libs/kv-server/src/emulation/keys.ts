/** The handler of `/v2/keys` on a `Kv`. Reads and writes go to the store, and watches to the cache. */
import type { Exchange } from '@cluster/http'
import { isKvError, type Key, type Kv, type KvEvent } from '@cluster/kv'
import { isStoreFullError } from '@cluster/kv/internal'
import { byteStringOf, createKeyedSerialQueue, decodeUtf8ByteString, yieldToEventLoop } from '@cluster/prelude'
import { respondMethodNotAllowed } from '../http/plain-answers.ts'
import { describeProposalFailure, respondError } from '../v2/errors.ts'
import { isKeysMethod, requestOf } from '../v2/keys.ts'
import type { KeysRequest } from '../v2/keys-request.ts'
import { isHiddenFrom, renderEvent, renderListing, renderValue } from './nodes.ts'
import type { WatchCache } from './watch-cache.ts'
import { type AccessCheck, type Refusal, refusal, requestTimeMs, type Writer, write } from './writes.ts'

/** One caller of the API. */
export type Client = {
  /** Its requests share a queue for listings. */
  readonly id: string
  readonly kv: Writer['kv']
  readonly check: AccessCheck
}

export type KeysOptions = {
  readonly kv: Kv
  readonly cache: WatchCache
  /** Changes whenever revisions stop being comparable with earlier ones. */
  readonly clusterId: () => string
}

/** A listing is sent in parts of this length, each in its own turn of the event loop. */
const partLength = 256 * 1024
/** A batch of events ends with the first revision that exceeds this length. */
const batchLength = 256 * 1024
/** One client reads this many directories at a time, each of which may be hundreds of megabytes. */
const listingsPerClientMax = 4

export function createKeysHandler({ kv, cache, clusterId }: KeysOptions) {
  const enqueue = createKeyedSerialQueue()
  let listingCount = 0
  const headStart = (): string =>
    `Content-Type: application/json\r\nX-Etcd-Cluster-Id: ${clusterId()}\r\nX-Etcd-Index: `
  const headAt = (revision: number): string => `${headStart()}${revision}\r\n`
  const refuse = (exchange: Exchange, { code, cause }: Refusal, revision = cache.revision() ?? 0): void =>
    respondError(exchange, headStart(), code, byteStringOf(cause), revision)

  async function read(exchange: Exchange, key: Key, isRecursive: boolean): Promise<void> {
    if (exchange.isGone) return
    // The range comes first, because a watch must not begin after the revision at which the value was read.
    const { revision, entries } = await kv.range(key)
    if (entries.length === 0 && key !== '/') {
      const entry = await kv.get(key)
      if (entry === undefined) return refuse(exchange, refusal(100, key), revision)
      return exchange.respond(200, headAt(Math.max(revision, entry.revision)), Buffer.from(renderValue('get', entry)))
    }
    const stream = exchange.stream(200, headAt(revision))
    const gone = new Promise<void>((resolve) => exchange.onGone(resolve))
    let text = ''
    for (const part of renderListing(key, entries, isRecursive)) {
      text += part
      if (text.length < partLength) continue
      const hasRoom = stream.write(Buffer.from(text))
      text = ''
      await (hasRoom
        ? yieldToEventLoop()
        : Promise.race([gone, new Promise<void>((drained) => stream.onDrain(drained))]))
      if (exchange.isGone) return
    }
    stream.end(Buffer.from(text))
  }

  function watch(exchange: Exchange, key: Key, request: KeysRequest & { kind: 'watch' }, revision: number): void {
    const { isRecursive, isStream, isBatch, fromIndex } = request
    const after = fromIndex === 0 ? revision : fromIndex - 1
    const past = cache.eventsAfter(key, after)
    if (past === undefined) {
      refuse(exchange, refusal(401, `the requested history has been cleared [${fromIndex}]`))
      return
    }
    const stream = exchange.stream(200, headAt(revision))
    const isWanted = (event: KvEvent): boolean =>
      event.revision > after && (event.key === key || (isRecursive && !isHiddenFrom(key, event.key)))
    const send = (events: readonly KvEvent[]): void => {
      const wanted = events.filter(isWanted)
      if (wanted.length === 0) return
      const text = isStream ? wanted.map(renderEvent).join('') : renderBatch(isBatch ? wanted : wanted.slice(0, 1))
      // A stream ends when its client does not keep up.
      if (stream.write(Buffer.from(text)) && isStream) return
      end()
    }
    const unsubscribe = cache.subscribe(key, (events) => (events.length === 0 ? end() : send(events)))
    const end = (): void => {
      unsubscribe()
      stream.end()
    }
    exchange.onGone(unsubscribe)
    send(past)
  }

  async function serve(exchange: Exchange, client: Client, key: Key, request: KeysRequest): Promise<void> {
    if (request.kind === 'refused') return refuse(exchange, request)
    const revision = cache.revision()
    // The access check would decide from old values.
    if (revision === undefined) return refuse(exchange, refusal(300, 'this member does not reach etcd'))
    if (request.kind === 'propose' && request.command.kind !== 'get' && request.command.kind !== 'sync') {
      const outcome = await write({ kv: client.kv, cache, check: client.check }, key, request.command)
      if (outcome.kind === 'refused') return refuse(exchange, outcome)
      return exchange.respond(outcome.isNew ? 201 : 200, headAt(outcome.revision), Buffer.from(outcome.body))
    }
    const verdict = client.check({ kind: 'read', key: key === '/' ? '' : byteStringOf(key) })
    if (typeof verdict === 'string') return refuse(exchange, refusal(110, verdict))
    if (request.kind === 'watch') return watch(exchange, key, request, revision)
    // An idle watch asks this of its directory, only to learn that the server is alive.
    if (exchange.method === 'HEAD' && cache.isDirectory(key)) return exchange.respond(200, headAt(revision), '')
    const reading = () => read(exchange, key, request.isRecursive)
    await (cache.isDirectory(key)
      ? enqueue(`${client.id} ${listingCount++ % listingsPerClientMax}`, reading)
      : reading())
  }

  /** @param path the clean path after `/v2/keys`. Rejects only with errors that are not the store's */
  return async (exchange: Exchange, client: Client, path: string, query: string): Promise<void> => {
    const { method } = exchange
    if (!isKeysMethod(method)) return respondMethodNotAllowed(exchange, 'HEAD,GET,PUT,POST,DELETE')
    const key = decodeUtf8ByteString(path).replace(/\/$/, '') || '/'
    const request = requestOf(exchange, method, `/1${path}`, query, {
      nowMs: () => requestTimeMs,
      clockOffsetMs: () => 0,
    })
    await serve(exchange, client, key, request).catch((error: unknown) => refuse(exchange, refusalOf(error, key)))
  }
}

/** The client continues after the last revision that it has got, so a batch never splits one. */
function renderBatch(events: readonly KvEvent[]): string {
  let [text, revision] = ['', 0]
  for (const event of events) {
    if (text.length > batchLength && event.revision !== revision) break
    text += renderEvent(event)
    revision = event.revision
  }
  return text
}

function refusalOf(error: unknown, key: Key): Refusal {
  if (!isKvError(error)) throw error
  if (error.code === 'kv/invalid-key') return refusal(104, key)
  if (error.code === 'kv/invalid-argument') return refusal(209, error.message)
  if (isStoreFullError(error)) return refusal(300, describeProposalFailure('no-space'))
  return refusal(300, error.message)
}
