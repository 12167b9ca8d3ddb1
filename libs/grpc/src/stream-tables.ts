/**
 * Keeps the finished calls of a busy connection from being promoted to V8's old generation.
 *
 * Node holds a session's streams in a Map and a Set. V8 rehashes these every few deletions, and the obsolete hash table
 * keeps its entries and points to its successor. Once a major collection has promoted one table, minor collections
 * treat it as live, and with it every later table and every stream. Under load that took a tenth of the event loop's
 * time. A copy of the Map or Set has a table that no obsolete one points to.
 */
import type { Http2Session } from 'node:http2'
import { isMap, isSet } from 'node:util/types'

type StreamTables = { streams: Map<number, unknown>; pendingStreams: Set<unknown> }

const streamsPerCopyMin = 64

/** Node's private state of a session. Undefined if this version of Node keeps it differently, which only costs time. */
export function findStreamTables(session: Http2Session): StreamTables | undefined {
  const key = Object.getOwnPropertySymbols(session).find(({ description }) => description === 'state')
  const state = key && Reflect.get(session, key)
  return isMap(state?.streams) && isSet(state.pendingStreams) ? state : undefined
}

/** Returns a function to call for each new stream. The more streams are open, the less often it copies them. */
export function createTableRenewal(session: Http2Session): () => void {
  const tables = findStreamTables(session)
  let streamsSinceCopy = 0
  return () => {
    streamsSinceCopy += 1
    if (tables === undefined || streamsSinceCopy < streamsPerCopyMin + 4 * tables.streams.size) return
    streamsSinceCopy = 0
    tables.streams = new Map(tables.streams)
    tables.pendingStreams = new Set(tables.pendingStreams)
  }
}
