import { silentLogger } from '@cluster/prelude'
import { expect, it } from 'vitest'
import { SnapshotExchange } from './snapshot-exchange.ts'
import type { SnapshotFiles } from './snapshotter.ts'
import type { SnapshotPart } from './threads/snapshot-records.ts'

it('sends no half snapshot as a whole one when its file cannot be read to the end', async () => {
  const parts: SnapshotPart[] = []
  const snapshots: SnapshotFiles = {
    create: () => Promise.reject(new Error('nothing is stored here')),
    read: async function* () {
      for (let at = 0; at < 3; at += 1) yield Uint8Array.of(at)
      throw new Error('a bad sector')
    },
  }
  const exchange = new SnapshotExchange({
    snapshots,
    snapshotWith: (index) => Promise.resolve({ index, term: 1 }),
    log: silentLogger,
    sendPart: (part) => void parts.push(part),
    askFor: () => undefined,
    stored: () => undefined,
  })
  // Whoever gets no answer asks again.
  for (const number of [0, 1, 2, 2, 2]) exchange.request({ member: 'b2', number, atLeast: 5 })
  await exchange.close()
  expect(parts.map(({ number, isLast }) => [number, isLast])).toEqual([
    [0, false],
    [1, false],
  ])
})
