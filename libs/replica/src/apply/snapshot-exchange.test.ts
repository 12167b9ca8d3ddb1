import { silentLogger } from '@cluster/prelude'
import { expect, it } from 'vitest'
import { decodeSnapshotMetadata, encodeSnapshotMetadata } from '../entry.ts'
import { singleMemberConfiguration } from '../founding.ts'
import type { SnapshotPart } from '../transport/peers.ts'
import type { SnapshotFiles } from './replica-options.ts'
import { SnapshotExchange } from './snapshot-exchange.ts'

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
    [0, false],
  ])
})

it('ignores one request that is out of sequence, and restarts the transfer when the member repeats it', async () => {
  const { exchange, ask, sent } = sender()
  for (const number of [0, 1, 7, 1, 7, 7]) ask(number)
  await exchange.close()
  expect(sent().map(([number]) => number)).toEqual([0, 1, 1, 0])
})

it('closes although the unfinished file of an incoming snapshot cannot be removed', async () => {
  const at = { index: 5, term: 1 }
  const warnings: string[] = []
  const writer = {
    write: async () => undefined,
    commit: async () => undefined,
    abort: () => Promise.reject(new Error('EIO')),
  }
  const exchange = new SnapshotExchange({
    snapshots: { create: async () => writer, read: async function* () {} },
    snapshotWith: async () => at,
    log: { ...silentLogger, warn: (text) => void warnings.push(text) },
    sendPart: () => undefined,
    askFor: () => undefined,
    stored: () => undefined,
  })
  const data = encodeSnapshotMetadata({
    formatVersion: 1,
    ...at,
    timeMs: 0,
    configuration: singleMemberConfiguration('a1'),
    incarnation: null,
  })
  exchange.receive({ member: 'a1', number: 0, ...at, isLast: false, data })
  await exchange.close()
  expect(warnings).toEqual(['an unfinished snapshot cannot be removed'])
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

it.each(['write', 'commit'])(
  'begins again when the disk has refused a %s, once that part comes again',
  async (refused) => {
    const at = { index: 5, term: 1 }
    const head = encodeSnapshotMetadata({
      formatVersion: 1,
      ...at,
      timeMs: 0,
      configuration: singleMemberConfiguration('a1'),
      incarnation: null,
    })
    const done: (number | string)[] = []
    let files = 0
    const use = async (what: string): Promise<void> => {
      if (what === refused && files === 1) throw new Error('no space')
    }
    const exchange = new SnapshotExchange({
      snapshots: {
        create: async () => {
          files += 1
          return {
            write: (part) => use(part.length === 1 ? 'write' : 'head'),
            commit: () => use('commit'),
            abort: () => use('abort'),
          }
        },
        read: async function* () {},
      },
      snapshotWith: async () => at,
      log: silentLogger,
      sendPart: () => undefined,
      askFor: ({ number }) => void done.push(number),
      stored: () => void done.push('stored'),
    })
    for (const number of [0, 1, 1, 0, 1])
      exchange.receive({
        member: 'a1',
        number,
        ...at,
        isLast: number === 1,
        data: number === 0 ? head : Uint8Array.of(1),
      })
    await exchange.close()
    expect(done).toEqual([1, 0, 1, 'stored'])
  },
)

const metadata = {
  formatVersion: 1,
  index: 5,
  term: 1,
  timeMs: 0,
  configuration: singleMemberConfiguration('a1'),
  incarnation: null,
} as const

it.each([
  ['a duplicate', { number: 1 }],
  ['a part that comes early', { number: 3 }],
  ['a part of another snapshot', { index: 6 }],
])('does not store %s', async (_, stray) => {
  const written: Uint8Array[] = []
  const ignore = async (): Promise<void> => undefined
  const exchange = new SnapshotExchange({
    snapshots: {
      create: async () => ({ write: async (part) => void written.push(part), commit: ignore, abort: ignore }),
      read: async function* () {},
    },
    snapshotWith: async () => metadata,
    log: silentLogger,
    sendPart: () => undefined,
    askFor: () => undefined,
    stored: () => undefined,
  })
  const partOf = (number: number) => ({
    member: 'a1',
    number,
    index: 5,
    term: 1,
    isLast: false,
    data: Uint8Array.of(number),
  })
  exchange.receive({ ...partOf(0), data: encodeSnapshotMetadata(metadata) })
  for (const part of [partOf(1), { ...partOf(2), ...stray, data: Uint8Array.of(99) }, partOf(2)]) exchange.receive(part)
  await exchange.close()
  expect(written.slice(1)).toEqual([Uint8Array.of(1), Uint8Array.of(2)])
})

it.each([{ formatVersion: 2 }, ...Object.keys(metadata).map((field) => ({ [field]: undefined }))])(
  'refuses a snapshot whose metadata has %o',
  (change) =>
    expect(() => decodeSnapshotMetadata(Buffer.from(JSON.stringify({ ...metadata, ...change })))).toThrow(
      expect.objectContaining({ code: 'replica/unknown-snapshot' }),
    ),
)
