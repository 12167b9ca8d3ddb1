/** Recognizes the transactions whose revision etcd cannot safely compact at: https://github.com/etcd-io/etcd/issues/22376 */
import type { RequestOpInit, TxnRequestInit, TxnResponseInit } from '@cluster/etcd-api'
import type { V3Answer } from './request.ts'

type KeyRange = NonNullable<RequestOpInit['requestDeleteRange']>

const empty = new Uint8Array()

/** Whether the transaction has put a key into a range from which it had deleted keys. A refused one has done neither. */
export function mayRecreateKey(request: TxnRequestInit, answer: V3Answer): boolean {
  const deleted: KeyRange[] = []
  const visit = (txn: TxnRequestInit, { succeeded, responses = [] }: TxnResponseInit): boolean =>
    responses.some(({ responseDeleteRange, responseTxn }, index) => {
      const { requestDeleteRange, requestPut, requestTxn } = (succeeded ? txn.success : txn.failure)?.[index] ?? {}
      if (requestTxn && responseTxn) return visit(requestTxn, responseTxn)
      if (requestDeleteRange && responseDeleteRange?.deleted) deleted.push(requestDeleteRange)
      return requestPut !== undefined && deleted.some((range) => contains(range, requestPut.key))
    })
  return visit(request, answer as TxnResponseInit)
}

/** An empty `rangeEnd` means only `key`, and a single zero byte means all keys from `key` on. */
function contains({ key: start = empty, rangeEnd = empty }: KeyRange, key: Uint8Array = empty): boolean {
  if (rangeEnd.length === 0) return Buffer.compare(start, key) === 0
  const isUnbounded = rangeEnd.length === 1 && rangeEnd[0] === 0
  return Buffer.compare(start, key) <= 0 && (isUnbounded || Buffer.compare(key, rangeEnd) < 0)
}
