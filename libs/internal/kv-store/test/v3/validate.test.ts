/** The checks of docs/rules/etcd-v3.md §4, each at every place of a transaction. */
import { describe, expect, it } from 'vitest'
import {
  type Compare,
  flatten,
  growthBytesOf,
  isReadOnly,
  isSerializable,
  type MvccCommand,
  type Operation,
  type TxnRequest,
  validateCommand,
} from '../../src/index.ts'
import { compact, del, get, grant, put, storeAfter, txn } from './commands.ts'

/** A place names the branch at each level of nesting: `s` for success, `f` for failure. */
const places = ['', 's', 'f', 'ss', 'sf', 'fs', 'ff']
const nest = (place: string, operation: Operation): Operation =>
  [...place].reduceRight((inner, branch) => (branch === 's' ? txn([inner]) : txn([], [inner])), operation)
const codeOf = (command: MvccCommand, txnOperationsMax?: number) => validateCommand(command, txnOperationsMax)?.code
const compare = (key: string): Compare => ({ key, target: 'version', result: 'equal', operand: 0 })
const noValue = new Uint8Array()

it.each<[string, Operation, string | undefined]>([
  ['a range without a key', get('', { rangeEnd: 'b' }), 'empty-key'],
  ['a delete without a key', del('', '\0'), 'empty-key'],
  ['a comparison without a key', { ...txn([]), compare: [compare('a'), compare('')] }, 'empty-key'],
  ['a put with three faults', put('', { ignoreValue: true, ignoreLease: true, lease: 1n }), 'empty-key'],
  ['a put with two faults', put('a', { ignoreValue: true, ignoreLease: true, lease: 1n }), 'value-provided'],
  ['a negative lease with ignoreLease', put('a', { ignoreLease: true, lease: -1n }), 'lease-provided'],
  ['a value with ignoreLease', put('a', { ignoreLease: true, lease: 0n }), undefined],
  ['a lease with ignoreValue', put('a', { ignoreValue: true, value: noValue, lease: 1n }), undefined],
  ['the key \\0', get('\0'), undefined],
  ['a fault before a valid operation', txn([get(''), get('a')], [get('a')]), 'empty-key'],
  ['a fault after a valid operation', txn([get('a')], [get('a'), get(''), get('a')]), 'empty-key'],
  ['faults in both branches', txn([put('a', { ignoreValue: true })], [get('')]), 'value-provided'],
  ['a fault after a duplicate key', txn([put('a'), put('a'), get('')]), 'empty-key'],
])('%s has the same outcome at every place', (_, operation, code) =>
  expect(places.map((place) => codeOf(nest(place, operation)))).toEqual(places.map(() => code)),
)

describe.each<[string, Operation, Operation, boolean]>([
  ['two puts of one key', put('b'), put('b'), true],
  ['puts of two keys', put('b'), put('b\0'), false],
  ['a put and a delete of its key', put('b'), del('b'), true],
  ['a put and a delete of its prefix alone', put('bb'), del('b'), false],
  ['a put at the start of a deleted range', put('b'), del('b', 'd'), true],
  ['a put within a deleted range', put('c\xff'), del('b', 'd'), true],
  ['a put before a deleted range', put('a'), del('b', 'd'), false],
  ['a put at the end of a deleted range', put('d'), del('b', 'd'), false],
  ['a put and a reversed range', put('c'), del('d', 'b'), false],
  ['a put and a delete without an end', put('b'), del('b', '\0'), false],
  ['a put and a read', put('b'), get('b'), false],
  ['two deletes', del('b'), del('b'), false],
])('%s', (_, one, other, collide) => {
  const orders = [
    [one, other],
    [other, one],
  ] as const
  const pairs = orders.flatMap(([first, second]) =>
    places.flatMap((early) =>
      places.map((late) => ({
        both: [nest(early, first), nest(late, second)] as const,
        name: `${first.kind} at "${early}", then ${second.kind} at "${late}"`,
        // etcd looks at the deletes of a nested transaction only after the puts of those before it.
        isMissed: second.kind === 'delete-range' && early !== '' && late !== '',
      })),
    ),
  )

  it(`${collide ? 'collide' : 'do not collide'} within one branch, however they are nested`, () => {
    const wrong = pairs.filter(({ both, isMissed }) =>
      places.some((place) =>
        [txn(both), txn([], both)].some(
          (outer) => codeOf(nest(place, outer)) !== (collide && !isMissed ? 'duplicate-key' : undefined),
        ),
      ),
    )
    expect(wrong.map(({ name }) => name)).toEqual([])
  })

  it('do not collide in the two branches of one transaction', () => {
    const wrong = pairs.filter(({ both: [first, second] }) =>
      places.some((place) => codeOf(nest(place, txn([first], [second]))) !== undefined),
    )
    expect(wrong.map(({ name }) => name)).toEqual([])
  })
})

it('a put collides with any of several deletes and puts', () => {
  for (const place of places) {
    const branchOf = (write: (key: string) => Operation) => nest(place, txn(['a', 'b', 'c'].map(write)))
    for (const key of 'abc')
      for (const earlier of [branchOf((one) => del(one)), branchOf((one) => put(one))])
        expect(codeOf(txn([earlier, txn([put('x'), put(key), put('y')])]))).toBe('duplicate-key')
  }
})

describe('the size of a transaction', () => {
  const withList = (list: string, length: number): TxnRequest => ({
    ...txn([]),
    [list]: Array(length).fill(list === 'compare' ? compare('a') : get('a')),
  })
  const lists = ['compare', 'success', 'failure']
  const atAndAbove = [undefined, 'too-many-operations']

  it.each([undefined, 5, 200])('is limited in each list, less one for each level, with the setting %s', (setting) => {
    for (const list of lists)
      for (const place of places) {
        const most = (setting ?? 128) - place.length
        expect([most, most + 1].map((length) => codeOf(nest(place, withList(list, length)), setting))).toEqual(
          atAndAbove,
        )
      }
  })

  it.each(lists)("is limited by what the parent's longest list, its %s, leaves", (list) => {
    for (const branch of ['success', 'failure'].filter((name) => name !== list)) {
      const withInner = (length: number) => ({ ...withList(list, 100), [branch]: [withList('success', length)] })
      expect([28, 29].map((length) => codeOf(withInner(length)))).toEqual(atAndAbove)
    }
  })

  it.each(lists)('is at most 8,192 in total, with the %s of nested ones', (list) => {
    const full = Array(64).fill(withList(list, 63))
    // The root, 127 nested transactions of 64 each, and the last one with its list.
    const withLast = (length: number) => txn(full, [...full.slice(1), withList(list, length)])
    expect([62, 63].map((length) => codeOf(withLast(length)))).toEqual(atAndAbove)
  })

  it('may reach three full lists with a raised limit', () => {
    const { success } = withList('success', 3000)
    expect(codeOf({ ...withList('compare', 3000), success, failure: success }, 3000)).toBeUndefined()
  })

  it.each(['s', 'f'])('is less than 128 levels deep also with a raised limit (%s)', (branch) =>
    expect([127, 128].map((depth) => codeOf(nest(branch.repeat(depth), get('a')), 1000))).toEqual(atAndAbove),
  )
})

it('a lease may have a TTL of up to 9,000,000,000 s', () =>
  expect([9e9, 9e9 + 1].map((ttl) => codeOf(grant(1n, ttl)))).toEqual([undefined, 'lease-ttl-too-large']))

it('a transaction is a read only if both branches have only ranges, and serializable only if all of those are', () => {
  const kinds = {
    serializable: get('a', { serializable: true }),
    linearizable: get('a', { serializable: false }),
    default: get('a'),
    put: put('a'),
    delete: del('a'),
    nested: txn([get('a', { serializable: true })]),
  }
  const { serializable: stale } = kinds
  for (const [name, one] of Object.entries(kinds)) {
    const commands = [one, txn([one]), txn([], [one]), txn([stale, one, stale], [stale]), txn([stale], [stale, one])]
    for (const command of name === 'nested' ? commands.slice(1) : commands)
      expect([name, isReadOnly(command), isSerializable(command)]).toEqual([
        name,
        one.kind === 'range',
        name === 'serializable',
      ])
  }
  expect([grant(1n), compact(1)].flatMap((one) => [isReadOnly(one), isSerializable(one)])).not.toContain(true)
})

describe('the growth of a command', () => {
  const [small, large] = [put('a'), put('k'.repeat(500), { value: new Uint8Array(700) })]

  it.each([large, grant(1n)])('covers what a $kind adds to the store', (command) => {
    const added = storeAfter(command).sizeInUseBytes
    expect(added).toBeGreaterThan(0)
    expect(growthBytesOf(command) - added).toSatisfy((excess: number) => excess >= 0 && excess <= 64)
  })

  it('is that of the larger branch, at every place', () => {
    const expected = growthBytesOf(large) + growthBytesOf(small)
    for (const both of [txn([large, small], [small]), txn([small], [small, large])])
      expect(places.map((place) => growthBytesOf(nest(place, both)))).toEqual(places.map(() => expected))
  })
})

it('flatten lists the operations of both branches at every depth', () => {
  for (const place of places)
    expect(flatten(nest(place, put('a'))).map(({ kind }) => kind)).toEqual([...Array(place.length).fill('txn'), 'put'])
})
