/**
 * Renders the JSON of events lazily, and only once for all watchers and readers of the history.
 */
import type { StoreEvent } from '@cluster/kv-store'
import type { ByteString } from '@cluster/prelude'
import { renderEvent } from './node-json.ts'

export interface EventJsonCache {
  /** The event's JSON for the client that made the write. It is not cached, which saves garbage collection work. */
  readonly textOf: (event: StoreEvent) => ByteString
  /** The event's JSON for watchers. A long body is encoded once, and all watchers share the same buffer. */
  readonly sharedOf: (event: StoreEvent) => ByteString | Uint8Array
}

/** The number of cached bodies: about the size of the event history, and a power of two. */
const keptCount = 1024
/** Bodies longer than this are cached as shared buffers instead of strings. */
const sharedFromBytes = 16 * 1024

/**
 * @param clockOffsetMs see `renderExpirationAndTtl`
 * @param longBytesMax the total size of cached long bodies, not counting those that sockets are still sending. JSON
 *   escaping can make a body six times as long as its value.
 */
export function createEventJsonCache(
  clockOffsetMs: () => number,
  { longBytesMax = 32 * 2 ** 20, render = renderEvent } = {},
): EventJsonCache {
  const events = new Array<StoreEvent | undefined>(keptCount).fill(undefined)
  const texts = new Array<ByteString>(keptCount).fill('')
  /** The cached buffers of long JSON bodies, oldest first. */
  const long = new Map<StoreEvent, Uint8Array>()
  let longBytes = 0

  /** Each store index has one event, so a cache slot is reused only after its event has left the watch history. */
  const slotOf = (event: StoreEvent): number => event.index & (keptCount - 1)
  const textOf = (event: StoreEvent): ByteString =>
    events[slotOf(event)] === event ? (texts[slotOf(event)] ?? '') : render(event, clockOffsetMs())
  return {
    textOf,
    sharedOf: (event) => {
      const known = long.get(event)
      if (known !== undefined) return known
      const text = textOf(event)
      if (text.length < sharedFromBytes) {
        events[slotOf(event)] = event
        texts[slotOf(event)] = text
        return text
      }
      const bytes = Buffer.from(text, 'latin1')
      long.set(event, bytes)
      longBytes += bytes.length
      for (const [oldest, { length }] of long) {
        if (longBytes <= longBytesMax || oldest === event) break
        long.delete(oldest)
        longBytes -= length
      }
      return bytes
    },
  }
}
