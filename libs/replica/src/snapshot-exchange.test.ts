import { silentLogger } from '@cluster/prelude'
import { expect, it } from 'vitest'
import { SnapshotExchange } from './snapshot-exchange.ts'
import type { SnapshotFiles } from './snapshotter.ts'
import type { SnapshotPart } from './threads/snapshot-records.ts'

/** Its snapshot has entry 5, and breaks off behind three parts. It cannot make a newer one. */
function sender() {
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
    snapshotWith: (index) => (index > 5 ? Promise.reject(new Error('no space')) : Promise.resolve({ index, term: 1 })),
    log: silentLogger,
    sendPart: (part) => void parts.push(part),
    askFor: () => undefined,
    stored: () => undefined,
  })
  const ask = (number: number, atLeast = 5): void => exchange.request({ member: 'b2', number, atLeast })
  return { exchange, ask, sent: () => parts.map(({ number, isLast }) => [number, isLast]) }
}

it('sends no half snapshot as a whole one when its file cannot be read to the end', async () => {
  const { exchange, ask, sent } = sender()
  // Whoever gets no answer asks again.
  for (const number of [0, 1, 2, 2, 2]) ask(number)
  await exchange.close()
  expect(sent()).toEqual([
    [0, false],
    [1, false],
  ])
})

it('sends no half snapshot as a whole one when it stops', async () => {
  const { exchange, ask, sent } = sender()
  ask(0)
  await exchange.close()
  ask(1)
  await exchange.close()
  expect(sent()).toEqual([[0, false]])
})

it('sends no half snapshot as a whole one when a newer one cannot be made', async () => {
  const { exchange, ask, sent } = sender()
  ask(0)
  ask(0, 6)
  ask(1)
  await exchange.close()
  expect(sent()).toEqual([[0, false]])
})
