/** The v3 keys as the embedding program's access check (`ClientAccessFilter`) reads them. */
import { decodeKeyValue, type KeyValue, type MvccStore, prefixRange } from '@cluster/kv-store/v3'
import type { ByteString } from '@cluster/prelude'
import type { Timers } from '@cluster/replica/internal/parts'
import { createStoreReader, type KeyObserver, type StoreReader } from '../auth/gate.ts'
import type { Replica } from '../replica/replica.ts'
import { toByteString } from './kv-codec.ts'

export const createV3StoreReader = ({ store: tree, v3: { store } }: Replica, timers: Timers): StoreReader => ({
  api: 'v3',
  valueAt(key) {
    const found = readKey(store, key)
    return found && toByteString(found.value)
  },
  // v3 has no directories.
  childrenAt: () => undefined,
  memberUrls: createStoreReader(tree).memberUrls,
  follow: (directory, observe) => follow(store, timers, `${directory}/`, observe),
})

/** The current version of a key on this member. */
export function readKey(store: MvccStore, key: ByteString): KeyValue | undefined {
  const found = store.read({ kind: 'range', key })
  const [encoded] = found.kind === 'range' ? found.kvs : []
  return encoded && decodeKeyValue(encoded)
}

/** Lists and watches a prefix, and lists it again if the watcher falls behind a compaction or a restore. */
function follow(store: MvccStore, timers: Timers, prefix: ByteString, observe: KeyObserver): void {
  const range = prefixRange(prefix)
  const present = new Set<ByteString>()
  const report = ({ key, value, version }: KeyValue): void => {
    if (version === 0) present.delete(key)
    else present.add(key)
    observe(key, version === 0 ? undefined : toByteString(value))
  }
  const listAndWatch = (): void => {
    for (const key of present) observe(key, undefined)
    present.clear()
    const listed = store.read({ kind: 'range', ...range })
    for (const encoded of listed.kind === 'range' ? listed.kvs : []) report(decodeKeyValue(encoded))
    let isCompacted = false
    const take = (): void => {
      if (isCompacted) return
      const batch = watcher.take()
      isCompacted = batch.kind === 'compacted'
      if (batch.kind === 'compacted') listAndWatch()
      else {
        for (const { kv } of batch.events) report(decodeKeyValue(kv))
        if (!watcher.isSynced) timers.nextTurn(take)
      }
    }
    const watcher = store.watch(range, () => timers.nextTurn(take))
  }
  listAndWatch()
}
