/**
 * Encodes the responses that carry events. Concatenated protobuf messages decode as one, so a response is a copy of
 * three kinds of pieces, each encoded once for all watchers: the header, the watcher's ID, and the events.
 */
import { etcdMethods } from '@cluster/etcd-api'
import type { WatchEvent } from '@cluster/kv-store'
import { getOrCreate } from '@cluster/prelude'
import type { V3Context } from './context.ts'
import { messageBytesMaxOf } from './settings.ts'

const { encode } = etcdMethods.watch.response

/** The piece that names a watcher. It is copied out of the encoder's shared buffer, because it is kept for long. */
export const encodeWatchId = (watchId: bigint): Uint8Array => new Uint8Array(encode({ watchId }))

export class WatchEncoder {
  readonly #context: V3Context
  readonly #events = new Map<WatchEvent, Uint8Array>()
  #header: { readonly revision: number; readonly bytes: Uint8Array } | undefined

  constructor(context: V3Context) {
    this.#context = context
  }

  /** One response with all events. */
  whole(id: Uint8Array, revision: number, events: readonly WatchEvent[]): Uint8Array {
    const pieces = [this.#headerAt(revision), id]
    for (const event of events) pieces.push(this.#encodeEvent(event))
    return Buffer.concat(pieces)
  }

  /** As many responses as the size limit needs, each with at least one event. All but the last have `fragment` set. */
  fragments(id: Uint8Array, revision: number, events: readonly WatchEvent[]): readonly Uint8Array[] {
    const head = [this.#headerAt(revision), id]
    const { settings } = this.#context
    const eventBytesMax = (settings.fragmentBytesMax ?? messageBytesMaxOf(settings)) - headBytesMax
    const responses: Uint8Array[] = []
    let pieces: Uint8Array[] = []
    let bytes = 0
    for (const event of events) {
      const piece = this.#encodeEvent(event)
      if (pieces.length > 0 && bytes + piece.length > eventBytesMax) {
        responses.push(Buffer.concat([...head, encode({ fragment: true }), ...pieces]))
        pieces = []
        bytes = 0
      }
      pieces.push(piece)
      bytes += piece.length
    }
    return [...responses, Buffer.concat([...head, ...pieces])]
  }

  /** Drops the cached pieces. Call it after each slice of sending. */
  forgetEvents(): void {
    this.#events.clear()
    this.#header = undefined
  }

  #headerAt(revision: number): Uint8Array {
    if (this.#header?.revision !== revision)
      this.#header = { revision, bytes: encode({ header: this.#context.header(revision) }) }
    return this.#header.bytes
  }

  #encodeEvent(event: WatchEvent): Uint8Array {
    return getOrCreate(this.#events, event, () =>
      encode({ events: [{ type: event.type === 'put' ? 'PUT' : 'DELETE', kv: event.kv, prevKv: event.prevKv }] }),
    )
  }
}

/** An upper bound for all fields of a response but its events. */
const headBytesMax = 64
