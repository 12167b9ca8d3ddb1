/** Which events a watcher gets, and exactly when a compaction cancels it (docs/rules/etcd-v3.md §5). */
import { describe, expect, it } from 'vitest'
import {
  createMvccStore,
  decodeKeyValue,
  type MvccStore,
  type MvccWatcher,
  prefixRange,
  type WatchRequest,
} from '../../src/index.ts'
import { all, applyAll, at, compact, del, grant, put, storeAfter, txn } from './commands.ts'
import { NaiveStore } from './naive-store.ts'
import { partsOf, reclaimAll, render, restore } from './support.ts'

const watch = (store: MvccStore, request: WatchRequest): MvccWatcher => store.watch(request, () => undefined)

/** The revisions of the next batch, each with a `+` if it has a previous value. */
function take(watcher: MvccWatcher): string {
  const batch = watcher.take()
  if (batch.kind === 'compacted') return `compacted at ${batch.compactRevision}`
  return batch.events.map(({ revision, prevKv }) => `${revision}${prevKv ? '+' : ''}`).join(' ')
}

it.each([
  ['as they happen', 0],
  ['from the history', 1],
])('watchers of every range and filter get their events %s, while others close', (_, startRevision) => {
  const long = 'a'.repeat(130)
  const keys = ['\0', 'a', 'a\0', 'ab', 'a\xff', 'a\xff\xff', 'b', 'ba', long, `${long}b`, '\xff', '\xff\xff']
  const ranges = keys.flatMap((key) => [
    { key },
    prefixRange(key),
    ...keys.filter((end) => end > key || end === '\0').map((rangeEnd) => ({ key, rangeEnd })),
  ])
  const flags = [{}, { prevKv: true }, { noPut: true, prevKv: true }, { noDelete: true }]
  const requests = ranges.map((range, index) => ({ ...range, ...flags[index % flags.length], startRevision }))
  const [store, model] = [storeAfter(), new NaiveStore()]
  const watchers = requests.map((request) => ({ request, watcher: watch(store, request) }))
  const closed = requests.map((request) => store.watch(request, () => expect.fail('a closed watcher is woken')))
  for (const watcher of [...closed, ...closed]) watcher.close()
  const puts = keys.toReversed().map((key) => put(key, { lease: 1n }))
  for (const command of [grant(1n), ...puts, txn(puts), del('a', 'b'), { kind: 'lease-revoke', id: 1n } as const]) {
    store.apply(command, at)
    model.apply(command, 0)
  }
  for (const { request, watcher } of watchers)
    expect(render(watcher.take()), render(request)).toBe(
      render({ kind: 'events', events: model.eventsOf(request, 1, model.revision), revision: model.revision }),
    )
  expect(store.stats).toMatchObject({ watchers: requests.length, slowWatchers: 0, puts: 24, deletes: 12 })
})

describe('a compaction at revision 4', () => {
  const changes = [put('a'), put('a'), del('a'), put('a'), put('a')]

  it.each([
    ['before', 3, false, 'compacted at 4'],
    ['before', 4, false, '4 5 6'],
    ['before', 4, true, '4 5 6+'],
    ['after', 3, false, 'compacted at 4'],
    ['after', 4, false, '4 5 6'],
    // The deletion would lack the previous value that the watcher could expect when it began.
    ['after', 4, true, 'compacted at 4'],
    ['after', 5, true, '5 6+'],
    ['after', 6, true, '6+'],
    ['after', 7, true, ''],
  ])('%s the creation of a watcher from revision %i, with prevKv %s, gives "%s"', (when, start, prevKv, expected) => {
    for (const reclaim of [reclaimAll, () => undefined]) {
      const store = storeAfter(...changes, ...(when === 'before' ? [compact(4)] : []))
      const watcher = watch(store, { key: 'a', startRevision: start, prevKv })
      reclaim(applyAll(store, compact(4)))
      expect(take(watcher)).toBe(expected)
    }
  })

  it.each([
    [2, '2 3 4 5 6'],
    [3, 'compacted at 4'],
  ])('that follows one at %i gives "%s" to a watcher that has queued all since revision 2', (earlier, expected) => {
    const store = storeAfter()
    const watcher = watch(store, { key: 'a' })
    applyAll(store, ...changes, compact(earlier), compact(4))
    expect(take(watcher)).toBe(expected)
  })
})

it('an idle watcher outlasts compactions, and one from a future revision gets nothing before it', () => {
  const store = createMvccStore({ sliceChangesMax: 2 })
  const watchers = [watch(store, { key: 'a' }), watch(store, { ...all, startRevision: 7 })]
  applyAll(store, put('b'), compact(2), put('b'), compact(3), txn([...'bcde'].map((key) => put(key))), compact(4))
  applyAll(store, put('b'))
  expect(watchers.map(take)).toEqual(['', ''])
  applyAll(store, put('a'), put('a'))
  expect(watchers.map(take)).toEqual(['6 7', '7'])
})

it('a watcher queues about 1 MiB, previous values included, and reads as much of the history at once', () => {
  const large = put('a', { value: new Uint8Array(300_000) })
  const store = storeAfter(large)
  const watcher = watch(store, { key: 'a', prevKv: true })
  for (const expected of ['3+ 4+', '5+ 6+']) {
    expect([applyAll(store, large, large).stats.slowWatchers, take(watcher)]).toEqual([0, expected])
  }
  expect(applyAll(store, large, large, large).stats.slowWatchers).toBe(1)
  expect([take(watcher), watcher.isSynced, take(watcher), watcher.isSynced]).toEqual(['7+ 8+', false, '9+', true])
})

it('a batch from the history ends with a whole revision, which it reports also if no event matched', () => {
  const store = createMvccStore({ sliceChangesMax: 2 })
  applyAll(store, put('x'), put('x'), put('a'), txn([put('a'), put('b'), put('c')]), put('a'))
  const watcher = watch(store, { key: 'a', rangeEnd: 'd', startRevision: 2 })
  expect([watcher.take(), watcher.take(), watcher.take()]).toMatchObject([
    { revision: 3, events: { length: 0 } },
    { revision: 5, events: { length: 4 } },
    { revision: 6, events: { length: 1 } },
  ])
})

it.each<[string, (store: MvccStore, later: MvccStore) => unknown]>([
  ['a snapshot', (store, later) => restore(store, partsOf(later))],
  [
    'an import',
    (store, later) =>
      store.load({
        compactRevision: -1,
        leases: [],
        versions: Array.from(later.versions(), (kv) => decodeKeyValue(kv)),
      }),
  ],
])('watchers continue without a gap or a repeat when %s replaces the store', (_, replace) => {
  const store = storeAfter(put('a'))
  let wakes = 0
  const synced = store.watch({ key: 'a' }, () => wakes++)
  const [queued, slow] = [watch(store, all), watch(store, { key: 'a', startRevision: 2 })]
  applyAll(store, put('a'))
  take(synced)
  replace(store, storeAfter(put('a'), put('a'), put('a')))
  expect([wakes, ...[synced, queued, slow].map(take)]).toEqual([2, '4', '3 4', '2 3 4'])
  applyAll(store, put('a'))
  expect([wakes, ...[synced, queued, slow].map(take)]).toEqual([3, '5', '5', '5'])
})
