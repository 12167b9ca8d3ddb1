import { expect, it } from 'vitest'
import { mayRecreateKey } from '../src/differential/v3/recreated-key.ts'

const put = (key: string) => [{ requestPut: { key: Buffer.from(key) } }, { responsePut: {} }] as const
const del = (key: string, rangeEnd: string, deleted = 1) =>
  [
    { requestDeleteRange: { key: Buffer.from(key), rangeEnd: Buffer.from(rangeEnd) } },
    { responseDeleteRange: { deleted } },
  ] as const
const txn = (branch: 'success' | 'failure', ...steps: (readonly [request: object, response: object])[]) =>
  [
    { requestTxn: { [branch]: steps.map(([request]) => request) } },
    { responseTxn: { succeeded: branch === 'success', responses: steps.map(([, response]) => response) } },
  ] as const

it.each([
  ['a put after a delete of all keys from one on', true, [del('b', '\0'), put('c')]],
  ['a put of the one deleted key', true, [del('b', ''), put('b')]],
  ['a put into a deleted range', true, [del('b', 'd'), put('b')]],
  ['a put in the else branch of a nested transaction', true, [del('b', '\0'), txn('failure', put('c'))]],
  ['a put after a nested delete', true, [txn('success', del('b', '\0')), put('c')]],
  ['a put before the deleted range', false, [del('b', '\0'), put('a')]],
  ['a put at the end of the deleted range', false, [del('b', 'd'), put('d')]],
  ['a put of another key', false, [del('b', ''), put('c')]],
  ['a put that precedes the delete', false, [put('c'), del('b', '\0')]],
  ['a put after a delete that found nothing', false, [del('b', '\0', 0), put('c')]],
])('%s may recreate a key: %s', (_title, expected, steps) => {
  const [{ requestTxn }, { responseTxn }] = txn('success', ...steps)
  expect(mayRecreateKey(requestTxn, responseTxn)).toBe(expected)
})

it('a refused transaction recreates no key', () => {
  const [{ requestTxn }] = txn('failure', del('b', ''), put('b'))
  expect(mayRecreateKey(requestTxn, { code: 'grpc/invalid-argument' })).toBe(false)
})
