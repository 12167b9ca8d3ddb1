/** Random commands against a naive model, while watchers lag, snapshots are read and memory is reclaimed. */
import { sampleSeeds } from '@cluster/testing/support/sample-size'
import { expect, it } from 'vitest'
import { createMvccStore, decodeKeyValue, type MvccStore, type WatchRequest } from '../../src/index.ts'
import { createDraws } from './draw-command.ts'
import { NaiveStore } from './naive-store.ts'
import { finish, partsOf, reclaimAll, render, restore, throughLog } from './support.ts'

const sizes = { nodeKeysMax: 4, sliceChangesMax: 3, partBytes: 300 }

/** Returns a function that takes the watcher's next batch and compares it with the model. It returns false at the end. */
function follow(store: MvccStore, model: NaiveStore, request: WatchRequest): () => boolean {
  const { compactRevision } = store
  let from = request.startRevision || store.revision + 1
  let wasWoken = false
  const watcher = store.watch(request, () => {
    wasWoken = true
  })
  let wasSynced = watcher.isSynced
  return () => {
    if (wasSynced) expect(wasWoken).toBe(!watcher.isSynced)
    const batch = watcher.take()
    if (batch.kind === 'compacted') {
      expect(from).toBeLessThanOrEqual(store.compactRevision)
      return false
    }
    const expected = model
      .eventsOf(request, from, batch.revision)
      .map((event) => (event.revision === compactRevision ? { ...event, prevKv: undefined } : event))
    expect(render(batch.events)).toBe(render(expected))
    if (watcher.isSynced) expect(batch.revision).toBe(store.revision)
    from = Math.max(from, batch.revision + 1)
    wasSynced = watcher.isSynced
    wasWoken = false
    return true
  }
}

/** The way through another store's files: the versions in order, and a snapshot of the store that has loaded them. */
function expectSameAfterLoad(store: MvccStore): void {
  const loaded = createMvccStore(sizes)
  const versions = Array.from(store.versions(), (encoded) => decodeKeyValue(encoded))
  loaded.load({ compactRevision: store.compactRevision, leases: store.leases.values(), versions })
  const summaryOf = ({ revision, leases, versions }: MvccStore) =>
    render([revision, [...versions()], Array.from(leases.values(), ({ id, keys }) => [id, [...keys].sort()])])
  const restored = restore(createMvccStore(sizes), partsOf(loaded))
  expect([summaryOf(restored), restored.stats.keys]).toEqual([summaryOf(store), store.stats.keys])
}

function run(seed: number): void {
  const model = new NaiveStore()
  const leader = createMvccStore(sizes)
  // Gets its commands as bytes, never reclaims, and at times misses some and gets a snapshot instead.
  const follower = createMvccStore({ ...sizes, nodeKeysMax: 5 })
  const { below, chance, range, revision, command: draw } = createDraws(seed, model)
  let takes: (() => boolean)[] = []
  let reading: { readonly rest: Iterator<Uint8Array>; readonly expected: Uint8Array[] } | undefined
  let missesLeft = 0
  for (let timeMs = 0; timeMs < 30_000; timeMs += 100) {
    const [command, at] = [draw(), { timeMs }]
    const expected = render(model.apply(command, timeMs))
    expect(render(leader.apply(command, at))).toBe(expected)
    if (missesLeft === 0) expect(render(follower.apply(throughLog(command), at))).toBe(expected)
    else if (--missesLeft === 0) restore(follower, partsOf(leader))
    if (chance(0.4)) leader.reclaim()
    if (timeMs % 3000 === 0) expectSameAfterLoad(leader)
    if (missesLeft > 0) continue

    if (chance(0.05)) {
      const flags = { prevKv: chance(0.6), noPut: chance(0.1), noDelete: chance(0.1) }
      const request = { ...range(), ...flags, startRevision: chance(0.5) ? Math.max(0, revision()) : 0 }
      takes.push(follow(chance(0.5) ? leader : follower, model, request))
    }
    takes = takes.filter((take, at) => !chance(1 / (1 + 5 * at)) || take())
    if (reading !== undefined || chance(0.05)) {
      reading ??= { rest: leader.snapshot(), expected: partsOf(follower) }
      const part = reading.rest.next()
      expect(Buffer.compare(part.value ?? Buffer.of(), reading.expected.shift() ?? Buffer.of())).toBe(0)
      if (part.done) reading = undefined
    }
    if (chance(0.02)) missesLeft = 1 + below(10)
  }
  reading?.rest.return?.()
  for (const [id, { keys, deadlineMs }] of leader.leases) {
    const attached = [...model.keys.values()].filter(({ lease }) => lease === id).map(({ key }) => key)
    expect([[...keys].sort(), deadlineMs]).toEqual([attached.sort(), model.leases.get(id)?.deadlineMs])
  }
  expect(finish(leader.hash(0))).toEqual(finish(restore(follower, partsOf(leader)).hash(0)))
  // Once no deletion is left in the history, a store holds exactly what its snapshot holds.
  leader.apply({ kind: 'put', key: 'last', value: Uint8Array.of(1) }, { timeMs: 0 })
  leader.apply({ kind: 'compact', revision: leader.revision }, { timeMs: 0 })
  reclaimAll(leader)
  expect(leader.sizeInUseBytes).toBe(restore(follower, partsOf(leader)).sizeInUseBytes)
}

it.each(sampleSeeds(100))('seed %i behaves like the model', run)
