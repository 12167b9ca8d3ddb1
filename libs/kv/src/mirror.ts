/** An in-memory copy of a prefix, from a snapshot and later events. Pure: it reports when the caller must reread. */
import { isKeyUnderPrefix } from './key.ts'
import type { Key, KvEntry, KvEvent, KvSnapshot, Revision } from './kv.ts'

/** The effect of a snapshot or a batch of events on the mirror. */
export type MirrorChange =
  | {
      readonly kind: 'moved'
      readonly revision: Revision
      /** Keys that were created, deleted or changed. A put of the same value (a TTL refresh) is not a change. */
      readonly changedKeys: ReadonlySet<Key>
      /** The keys that expired and were not recreated in the same batch. */
      readonly expiredKeys: ReadonlySet<Key>
    }
  /** The watch events contradict the cache, so some were missed. The batch was not applied; list the prefix again. */
  | { readonly kind: 'must-read'; readonly reason: string }

export type Mirror = {
  readonly prefix: Key
  /** The revision of the last applied snapshot or event. */
  readonly revision: () => Revision
  /** The live, unordered map; `applySnapshot` and `applyEvents` change it. */
  readonly entries: ReadonlyMap<Key, KvEntry>
  /** Replaces the content with a snapshot, and returns the difference. */
  readonly applySnapshot: (snapshot: KvSnapshot) => MirrorChange & { readonly kind: 'moved' }
  /** Applies a batch of events, skipping those at or before the current revision. */
  readonly applyEvents: (events: readonly KvEvent[]) => MirrorChange
}

/** Creates an in-memory copy of the keys below `prefix`, starting from `snapshot`. Watch events keep it up to date. */
export function createMirror(prefix: Key, snapshot: KvSnapshot): Mirror {
  const entries = new Map(snapshot.entries.map((entry) => [entry.key, entry]))
  let revision = snapshot.revision

  return {
    prefix,
    entries,
    revision: () => revision,
    applySnapshot: (fresh) => {
      const changedKeys = new Set<Key>()
      const vanished = new Set(entries.keys())
      for (const entry of fresh.entries) {
        vanished.delete(entry.key)
        if (entries.get(entry.key)?.value !== entry.value) changedKeys.add(entry.key)
        entries.set(entry.key, entry)
      }
      for (const key of vanished) {
        entries.delete(key)
        changedKeys.add(key)
      }
      revision = fresh.revision
      return { kind: 'moved', revision, changedKeys, expiredKeys: new Set() }
    },
    applyEvents: (events) => {
      const news = events.filter((event) => event.revision > revision)
      const missed = whatWasMissed(entries, news)
      if (missed !== undefined) return { kind: 'must-read', reason: missed }
      const before = new Map<Key, string | undefined>()
      const remember = (key: Key): void => {
        if (!before.has(key)) before.set(key, entries.get(key)?.value)
      }
      const expiredKeys = new Set<Key>()
      for (const event of news) {
        if (event.type === 'put') {
          remember(event.key)
          entries.set(event.key, entryOf(event))
          expiredKeys.delete(event.key)
        } else {
          for (const key of removedBy(event, entries)) {
            remember(key)
            entries.delete(key)
            if (event.expired) expiredKeys.add(key)
            else expiredKeys.delete(key)
          }
        }
        revision = event.revision
      }
      const changedKeys = new Set<Key>()
      for (const [key, value] of before) if (entries.get(key)?.value !== value) changedKeys.add(key)
      return { kind: 'moved', revision, changedKeys, expiredKeys }
    },
  }
}

/** Checks a batch before it is applied. Returns a reason if events are missing or out of order. */
function whatWasMissed(entries: ReadonlyMap<Key, KvEntry>, events: readonly KvEvent[]): string | undefined {
  let latest = 0
  // Track the keys that exist partway through the batch, to check its deletes.
  const added = new Set<Key>()
  const removed = new Set<Key>()
  for (const event of events) {
    if (event.revision < latest) return `revision ${event.revision} came after ${latest}`
    latest = event.revision
    if (event.type === 'put') {
      added.add(event.key)
      removed.delete(event.key)
    } else if (event.type === 'delete') {
      const known = added.has(event.key) || (entries.has(event.key) && !removed.has(event.key))
      if (!known) return `${event.key}, deleted at revision ${event.revision}, was not known`
      added.delete(event.key)
      removed.add(event.key)
    } else {
      for (const keys of [added, entries.keys()]) {
        for (const key of keys) if (key === event.key || isKeyUnderPrefix(event.key, key)) removed.add(key)
      }
      for (const key of removed) added.delete(key)
    }
  }
  return undefined
}

const entryOf = ({ key, value, revision, ttlSeconds }: KvEvent & { type: 'put' }): KvEntry =>
  ttlSeconds === undefined ? { key, value, revision } : { key, value, revision, ttlSeconds }

function removedBy(event: Exclude<KvEvent, { type: 'put' }>, entries: ReadonlyMap<Key, KvEntry>): readonly Key[] {
  if (event.type === 'delete') return [event.key]
  return [...entries.keys()].filter((key) => key === event.key || isKeyUnderPrefix(event.key, key))
}
