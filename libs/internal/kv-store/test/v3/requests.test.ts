/** Every combination of a request's options against the naive model. Random commands reach most of them too rarely. */
import { describe, expect, it } from 'vitest'
import {
  type Compare,
  compareResults,
  createMvccStore,
  type KeyRange,
  type MvccCommand,
  type Operation,
  prefixRange,
  type RangeRequest,
  sortOrders,
  sortTargets,
} from '../../src/index.ts'
import { all, at, compact, del, get, grant, put, storeAfter, txn } from './commands.ts'
import { NaiveStore } from './naive-store.ts'
import { render } from './support.ts'

const value = (...bytes: number[]) => ({ value: Uint8Array.from(bytes) })
/** Each sort target gives another order, and has ties. The store ends at revision 11, compacted at 4. */
const history: MvccCommand[] = [
  grant(1n),
  grant(-1n),
  put('d', value(1)),
  txn([put('b', value(2)), put('e', { ...value(1, 0x80), lease: -1n })]),
  put('gone'),
  put('a', { ...value(1, 2), lease: 1n }),
  put('c', value()),
  put('b', value(1)),
  txn([put('d', value(0xff)), put('b', value(1, 2))]),
  del('gone'),
  put('\xff', value(1)),
  put('c', value(1, 2, 0)),
  compact(4),
]
const ranges: KeyRange[] = [
  all,
  { key: 'b' },
  { key: 'gone' },
  { key: 'b', rangeEnd: 'e' },
  { key: 'd', rangeEnd: '\0' },
  { key: 'd', rangeEnd: 'b' },
  { key: 'd', rangeEnd: 'd' },
  { key: '\0', rangeEnd: '\0\0' },
]

/** Applies the commands, one after the other, to a store and a model with that history. */
function expectLikeModel(commands: readonly MvccCommand[]): void {
  const [store, model] = [createMvccStore({ nodeKeysMax: 4 }), new NaiveStore()]
  for (const command of [...history, ...commands]) {
    const [actual, expected] = [render(store.apply(command, at)), render(model.apply(command, 0))]
    if (actual !== expected) expect(actual, render(command)).toBe(expected)
  }
}

type Options = readonly Partial<RangeRequest>[]
const each = <Name extends keyof RangeRequest>(name: Name, values: readonly RangeRequest[Name][]): Options =>
  values.map((one) => ({ [name]: one }))
const combine = (...choices: Options[]): RangeRequest[] =>
  choices.reduce<RangeRequest[]>(
    (requests, options) => requests.flatMap((request) => options.map((option) => ({ ...request, ...option }))),
    [{ kind: 'range', ...all }],
  )

describe('a range', () => {
  const limits = each('limit', [-1, 0, 1, 2, 5, 6, 7])
  const forms = [{}, { keysOnly: true }, { countOnly: true }]
  const filters = (['minModRevision', 'maxModRevision', 'minCreateRevision', 'maxCreateRevision'] as const).map(
    (name) => each(name, [0, 3, 5, 8]),
  )

  it('is sorted before it is cut and loses its values', () =>
    expectLikeModel(
      combine(each('sortOrder', sortOrders), each('sortTarget', sortTargets), limits, [
        ...forms,
        { minModRevision: 4 },
      ]),
    ))

  it('is filtered before it is cut, and counted before both', () =>
    expectLikeModel([...combine(filters.flat(), limits, forms), ...combine(...filters)]))

  it('is read at every revision, alone and in a transaction', () => {
    const revisions = each('revision', [-2, -1, 0, 1, 3, 4, 5, 8, 9, 11, 12])
    const reads = combine(ranges, revisions, [{}, { limit: 1 }, { countOnly: true }])
    expectLikeModel([...reads, ...reads.map((read) => txn([read]))])
  })
})

it('a comparison gives the result of its target and operator for every key of its range', () => {
  const operands = [
    ...(['version', 'create', 'mod'] as const).flatMap((target) =>
      [-1, 0, 1, 2, 3, 4, 8, 12].map((operand) => ({ target, operand })),
    ),
    ...[-2n, -1n, 0n, 1n].map((operand) => ({ target: 'lease' as const, operand })),
    ...[[], [1], [1, 1], [1, 2], [1, 2, 0], [1, 0x80], [0xff, 0]].map((bytes) => ({
      target: 'value' as const,
      operand: Uint8Array.from(bytes),
    })),
  ]
  const compares = ranges.flatMap((range) =>
    compareResults.flatMap((result) => operands.map((operand): Compare => ({ ...range, result, ...operand }))),
  )
  expectLikeModel(compares.map((compare) => ({ ...txn([]), compare: [compare] })))
})

describe('a transaction', () => {
  const exists = (key: string): Compare => ({ key, target: 'version', result: 'greater', operand: 0 })
  const failing = (success: Operation[], failure: Operation[]) => ({
    ...txn(success, failure),
    compare: [exists('a'), exists('gone'), exists('b')],
  })

  it('is refused for the first fault on its path, puts before ranges, and for none beside it', () => {
    const faults = [
      put('a', { lease: 5n }),
      put('gone', { ...value(), ignoreValue: true }),
      put('gone', { ignoreLease: true }),
      put('gone', { ...value(), ignoreValue: true, lease: 5n }),
      get('a', { revision: 3 }),
      get('a', { revision: 1000 }),
      get('a'),
    ]
    const pairs = faults.flatMap((first) => faults.map((second) => [first, second]))
    expectLikeModel([
      ...faults,
      ...pairs.flatMap((pair) => [txn(pair), failing([], [put('x'), failing([], pair)])]),
      ...faults.flatMap((fault) => [txn([], [fault]), txn([failing([fault], [])])]),
    ])
  })

  it('compares with the state before it, and reads its own writes', () => {
    const ifExists = (key: string) => ({ ...txn([get(key)], [{ kind: 'range', ...all }]), compare: [exists(key)] })
    const reads = [get('new'), get('new', { revision: 11 }), { kind: 'range', ...all, countOnly: true } as const]
    expectLikeModel([
      txn([put('new'), get('new', { revision: 12 })]),
      txn([...reads, del('none'), put('new'), del('none'), ...reads, ifExists('new'), del('a'), ifExists('a')]),
      txn([{ ...del('b', 'd'), prevKv: true }, { ...del('c', '\0'), prevKv: true }, put('e', { prevKv: true })]),
      txn([del('none'), txn([])]),
    ])
  })
})

it('a put keeps or replaces the value and the lease, and a revocation deletes only the keys that stayed', () => {
  for (const key of ['a', 'b', 'gone'])
    for (const lease of [{}, { lease: 1n }, { lease: -1n }, { ignoreLease: true }])
      for (const content of [value(9), value(), { ...value(), ignoreValue: true }])
        expectLikeModel([
          put(key, { ...lease, ...content, prevKv: true }),
          ...[1n, -1n].flatMap((id): MvccCommand[] => [get(key), { kind: 'lease-revoke', id }]),
          { kind: 'range', ...all },
        ])
})

it('a store that was never compacted takes the revision 0 once', () => {
  const store = createMvccStore()
  expect([-1, 0, 0, 2, 1, 1].map((revision) => store.apply(compact(revision), at))).toMatchObject([
    { code: 'compacted' },
    { kind: 'compact' },
    { code: 'compacted' },
    { code: 'future-revision' },
    { kind: 'compact' },
    { code: 'compacted' },
  ])
})

it.each([
  ['', '\0', '\0'],
  ['ab', 'ab', 'ac'],
  ['a\xfe', 'a\xfe', 'a\xff'],
  ['a\xff\xff', 'a\xff\xff', 'b'],
  ['\xffa', '\xffa', '\xffb'],
  ['\xff\xff', '\xff\xff', '\0'],
])('the prefix %j is the range from %j to %j', (prefix, key, rangeEnd) =>
  expect(prefixRange(prefix)).toEqual({ key, rangeEnd }),
)

/** All members must draw this line at the same place (docs/formats/mvcc.md). */
describe('the limit of a million reads', () => {
  const keys = Array.from({ length: 1000 }, (_, number) => `k${1000 + number}`)
  const store = storeAfter(txn(keys.map((key) => put(key))), ...Array(5998).fill(put('z')), del('k1999'), put('k2000'))
  const [thousand, ten] = [prefixRange('k'), prefixRange('k100')]
  /** Comparisons that count as this many reads, and fail at their first key. */
  const padding = (reads: number): Compare[] =>
    [
      { ...thousand, readsPerKey: Math.floor((reads - 1) / 1000) },
      { ...prefixRange('z'), readsPerKey: ((reads - 1) % 1000) + 1 },
    ].map(({ readsPerKey, ...range }) => ({
      ...range,
      target: 'value',
      result: 'equal',
      operand: new Uint8Array(256 * readsPerKey - 1),
    }))

  it.each<[string, Operation, number]>([
    ['a single key', get('k1000'), 0],
    ['a count', { kind: 'range', ...thousand, countOnly: true }, 0],
    ['a range, with one key for each of the two operations', { kind: 'range', ...ten }, 12],
    ['a range with a limit', { kind: 'range', ...thousand, limit: 5, sortOrder: 'ascend' }, 6],
    ['a sorted range with a limit', { kind: 'range', ...thousand, limit: 5, sortOrder: 'descend' }, 1002],
    ['a count at an older revision', { kind: 'range', ...ten, countOnly: true, revision: 5902 }, 10 + 10 + 100],
    ['a count at a very old revision', { kind: 'range', ...ten, countOnly: true, revision: 2 }, 10 + 10 + 5000],
    ['a sort by value', { kind: 'range', ...ten, sortTarget: 'value' }, 12 + 11],
    ['a comparison', { ...txn([]), compare: [{ ...ten, target: 'mod', result: 'less', operand: 0 }] }, 10],
  ])('counts %s in either branch', (_, operation, reads) => {
    for (const branches of [txn([operation]), txn([], [operation])]) {
      const outcomes = [0, 1].map((more) => store.apply({ ...branches, compare: padding(1e6 - reads + more) }, at))
      expect(outcomes).toMatchObject([{ kind: 'txn' }, { code: 'too-many-operations' }])
    }
  })
})
