/** The content of a running store without its log, for a backup. `restore.ts` makes a data directory of it. */
import type { KvSnapshot } from '@cluster/kv'
import { createMvccStore, createStore, snapshotVersion } from '@cluster/kv-store'
import { byteStringOf, yieldToEventLoop } from '@cluster/prelude'
import { setCommand } from './replica/commands.ts'
import type { Replica } from './replica/replica.ts'
import { snapshotParts } from './replica/store-machine.ts'

/** The whole content of a store, for a backup. Writes go on while its parts are read. */
export type StoreDump = {
  /** The Raft index and term of the last applied entry when the dump was begun. */
  readonly index: number
  readonly term: number
  /** The version of the encoding of `parts`. */
  readonly version: number
  /** One consistent state, as of the first read. A part's buffer may be reused for the next part. */
  readonly parts: Iterable<Uint8Array>
}

export const dumpStore = ({ appliedIndex, appliedTerm, store, v3 }: Replica): StoreDump => ({
  index: appliedIndex,
  term: appliedTerm,
  version: snapshotVersion,
  parts: snapshotParts({ store, mvcc: v3.store }),
})

/** The dump of a store that has these entries. A key that is below a value is left out, because the tree has no place for it. */
export async function dumpEntries({ entries }: KvSnapshot, nowMs: number): Promise<StoreDump> {
  const store = createStore()
  for (const [at, { key, value, ttlSeconds }] of entries.entries()) {
    const deadlineMs = ttlSeconds === undefined ? undefined : nowMs + 1000 * ttlSeconds
    const command = { ...setCommand(`/1${byteStringOf(key)}`, byteStringOf(value)), deadlineMs }
    store.apply(command, { index: at + 1, timeMs: nowMs })
    if (at % 100 === 99) await yieldToEventLoop()
  }
  const parts = snapshotParts({ store, mvcc: createMvccStore() })
  return { index: entries.length + 1, term: 1, version: snapshotVersion, parts }
}
