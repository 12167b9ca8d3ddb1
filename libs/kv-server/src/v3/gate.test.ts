/** What the gate is told about a v3 request. The rules are in docs/security.md, "Agents and the v3 API". */
import type { Compare, KeyValueFields, Operation, PutRequest } from '@cluster/kv-store/v3'
import { expect, it } from 'vitest'
import { singleWriteOf, toGateRequests, toGateWrite } from './gate.ts'

const key = '/a'
const put: PutRequest = { kind: 'put', key, value: Buffer.from('new') }
const get = (key: string): Operation => ({ kind: 'range', key })
const compareOf = (key: string): Compare => ({ key, target: 'mod', result: 'equal', operand: 7 })
const txn = (success: Operation[], failure: Operation[] = [], compare: Compare[] = []): Operation => ({
  kind: 'txn',
  compare,
  success,
  failure,
})

it('a range or a watch counts as a read of a directory that contains all its keys', () => {
  const extend = (keys: string[]): string[] => keys.flatMap((one) => [...'./0a'].map((next) => one + next))
  const bounds = ['/', ...extend(['/']), ...extend(extend(['/'])), ...extend(extend(extend(['/'])))]
  const keys = [...bounds, ...extend(bounds)]
  const escaped: string[] = []
  for (const key of bounds) {
    for (const rangeEnd of [...bounds, '\0', '0']) {
      const inRange = keys.filter((one) => one >= key && (rangeEnd === '\0' || one < rangeEnd))
      const range = { key, rangeEnd }
      for (const [request] of [toGateRequests({ kind: 'range', ...range }), toGateRequests({ kind: 'watch', range })]) {
        const prefix = request?.kind !== 'read' ? 'none' : request.key === '/' ? '/' : `${request.key}/`
        if (!inRange.every((one) => one.startsWith(prefix))) escaped.push(`${key} ${rangeEnd}`)
      }
    }
  }
  expect(escaped).toEqual([])
})

it.each<[string, Operation, string[]]>([
  ['a put', put, []],
  ['a put with prev_kv', { ...put, prevKv: true }, [key]],
  ['a delete with prev_kv', { kind: 'delete-range', key, prevKv: true }, [key]],
  ['a read-only transaction', txn([get('/s')], [get('/f')], [compareOf('/c')]), ['/c', '/s', '/f']],
  [
    'a write among reads',
    txn([get('/s'), { ...put, prevKv: true }], [get('/f')], [compareOf('/c')]),
    ['/c', '/s', key, '/f'],
  ],
])('%s needs the right to read these keys: %#', (_, operation, keys) =>
  expect(toGateRequests(operation)).toEqual(keys.map((key) => ({ kind: 'read', key }))),
)

it.each<[string, Operation]>([
  ['a write in the failure branch alone', txn([], [put])],
  ['a delete in the failure branch', txn([put], [{ kind: 'delete-range', key }])],
  ['a transaction in the failure branch', txn([put], [txn([])])],
  ['a transaction beside the write', txn([put, txn([])])],
  ['a range in the failure branch', txn([put], [{ kind: 'range', key, rangeEnd: '/b' }])],
  ...['/', '/a/..', '/a/.', '//a', ''].map((key): [string, Operation] => [`the key "${key}"`, { ...put, key }]),
])('%s is no single write', (_, operation) => {
  expect(singleWriteOf(operation)).toBeUndefined()
  expect(toGateRequests(operation)).toMatchObject([{ kind: 'route', method: 'POST' }])
})

it.each(['/.a', '/a.', '/a/...', '/a/..b'])('%s may be written', (key) =>
  expect(singleWriteOf({ ...put, key })).toBeDefined(),
)

const current = { key, value: Buffer.from('old'), modRevision: 7, createRevision: 3, version: 2, lease: 0n }

it.each<[Partial<Compare>, string | undefined, boolean, number]>([
  [{ target: 'value', operand: Buffer.from('guess') }, 'guess', true, 5],
  [{ target: 'value', operand: Buffer.from('guess'), result: 'less' }, 'old', false, 5],
  [{ target: 'mod', operand: 7 }, 'old', true, 0],
  [{ target: 'mod', operand: 6 }, undefined, true, 0],
  [{ target: 'mod', operand: 8 }, undefined, true, 0],
  [{ target: 'mod', operand: 0 }, undefined, true, 0],
  [{ target: 'create', operand: 0 }, undefined, true, 0],
  [{ target: 'version', operand: 0 }, undefined, true, 0],
  [{ target: 'create', operand: 3 }, 'old', false, 0],
  [{ target: 'version', operand: 2 }, 'old', false, 0],
  [{ target: 'lease', operand: 0n }, 'old', false, 0],
  [{ target: 'mod', operand: 0, result: 'not-equal' }, 'old', false, 0],
  [{ target: 'mod', operand: 0, result: 'greater' }, 'old', false, 0],
  [{ target: 'mod', operand: 0, key: '/other' }, 'old', false, 0],
])(
  'under the comparison %o, a write replaces %j and is conditional: %s',
  (fields, replaces, isConditional, comparedBytes) => {
    const compare = [{ ...compareOf(key), ...fields } as Compare]
    const describeWrite = (write: Operation) => {
      const single = singleWriteOf(txn([write], [], compare))
      return single && toGateWrite(single, current, 9)
    }
    const common = { key, replaces, comparedBytes }
    expect(describeWrite({ kind: 'delete-range', key })).toEqual({ kind: 'delete', ...common })
    expect(describeWrite(put)).toEqual({
      kind: 'put',
      ...common,
      value: 'new',
      ttlSeconds: 9,
      isConditional,
      isPermanent: true,
    })
  },
)

it.each<[string, KeyValueFields | undefined, string, boolean]>([
  ['is absent', undefined, '', false],
  ['has a lease', { ...current, lease: 1n }, 'old', false],
  ['has no lease', current, 'old', true],
])('a refresh of a key that %s has the stored value', (_, stored, value, isPermanent) =>
  expect(toGateWrite({ write: { ...put, ignoreValue: true }, compare: [] }, stored, undefined)).toMatchObject({
    value,
    isPermanent,
  }),
)
