/** A ring buffer of the store's last 1,000 events, for watches with `waitIndex` (docs/rules/etcd-v2.md §2.2, §2.3). */
import type { StorePath } from './command.ts'
import { eventSizeBytes, isDirectoryRemoval, type StoreEvent } from './event.ts'
import { storeLimits } from './limits.ts'

export type HistoryLookupResult =
  | { readonly kind: 'found'; readonly event: StoreEvent }
  | { readonly kind: 'nothing' }
  | { readonly kind: 'cleared'; readonly oldestIndex: number }

const eventsMax = storeLimits.historyEventsMax

export class WatchHistory {
  readonly #events: (StoreEvent | undefined)[] = new Array<StoreEvent | undefined>(eventsMax)
  /** Sizes are stored separately, because reading them from an old event would be a cache miss. */
  readonly #sizes = new Uint32Array(eventsMax)
  readonly #bytesMax: number
  #bytes = 0
  #count = 0
  /** The ring position of the next event. */
  #end = 0

  /** @param bytesMax the size limit of all events together; the oldest are dropped to stay below it */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  get count(): number {
    return this.#count
  }

  add(event: StoreEvent): void {
    if (this.#count === eventsMax) this.#forgetOldest()
    this.#events[this.#end] = event
    const sizeBytes = eventSizeBytes(event)
    this.#sizes[this.#end] = sizeBytes
    this.#end = (this.#end + 1) % eventsMax
    this.#count++
    this.#bytes += sizeBytes
    while (this.#bytes > this.#bytesMax && this.#count > 1) this.#forgetOldest()
  }

  /** All events, oldest first. */
  toArray(): readonly StoreEvent[] {
    const events: StoreEvent[] = []
    for (let i = 0; i < this.#count; i++) {
      const event = this.#at(i)
      if (event !== undefined) events.push(event)
    }
    return events
  }

  /** Finds the first event at or after `fromIndex` that matches a watch of `path`. */
  scan(path: StorePath, isRecursive: boolean, fromIndex: number): HistoryLookupResult {
    const oldest = this.#at(0)
    if (oldest === undefined) return { kind: 'nothing' }
    if (fromIndex < oldest.index) return { kind: 'cleared', oldestIndex: oldest.index }
    const below = path === '/' ? '/' : `${path}/`
    // Every index has exactly one event, so the position follows from the index.
    for (let i = fromIndex - oldest.index; i < this.#count; i++) {
      const event = this.#at(i)
      if (event === undefined || event.isRefresh) continue
      if (event.path === path || (isRecursive && event.path.startsWith(below))) return { kind: 'found', event }
      // As in etcd, deleting `/d` also matches a watch of `/dx` (recorded in watch-dir-delete-history.json).
      if (isDirectoryRemoval(event) && path.startsWith(event.path)) return { kind: 'found', event }
    }
    return { kind: 'nothing' }
  }

  #at(age: number): StoreEvent | undefined {
    return this.#events[(this.#end - this.#count + age + eventsMax) % eventsMax]
  }

  #forgetOldest(): void {
    const place = (this.#end - this.#count + eventsMax) % eventsMax
    this.#bytes -= this.#sizes[place] ?? 0
    this.#events[place] = undefined
    this.#count--
  }
}
