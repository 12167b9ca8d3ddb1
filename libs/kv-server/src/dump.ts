/** The content of a running store without its log, for a backup. `restore.ts` makes a data directory of it. */
import type { KvSnapshot } from '@cluster/kv'
import { createMvccStore, createStore, snapshotVersion } from '@cluster/kv-store'
import { byteStringOf, type Logger, yieldToEventLoop } from '@cluster/prelude'
import { setCommand } from './replica/commands.ts'
import type { Replica } from './replica/replica.ts'
import { backupParts } from './replica/store-machine.ts'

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
  parts: backupParts({ store, mvcc: v3.store }),
})

/**
 * The dump of a store that has these entries. A key below a value has no place in the tree, so it is logged and left out.
 * Only a client of a shared prefix can make one, and that client must not be able to prevent backups.
 */
export async function dumpEntries({ entries }: KvSnapshot, nowMs: number, log: Logger): Promise<StoreDump> {
  const store = createStore()
  const omitted: string[] = []
  for (const [at, { key, value, ttlSeconds }] of entries.entries()) {
    const deadlineMs = ttlSeconds === undefined ? undefined : nowMs + 1000 * ttlSeconds
    const command = { ...setCommand(`/1${byteStringOf(key)}`, byteStringOf(value)), deadlineMs }
    if (store.apply(command, { index: at + 1, timeMs: nowMs }).kind !== 'changed') omitted.push(key)
    if (at % 100 === 99) await yieldToEventLoop()
  }
  if (omitted.length > 0)
    log.warn('the backup lacks keys that are below a value', { count: omitted.length, first: omitted[0] })
  const parts = backupParts({ store, mvcc: createMvccStore() })
  return { index: entries.length + 1, term: 1, version: snapshotVersion, parts }
}
