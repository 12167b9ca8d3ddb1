/** The KV service (docs/rules/etcd-v3.md §4). */
import { type EtcdResponseInit, etcdError, etcdMethods } from '@cluster/etcd-api'
import type { ServerCall } from '@cluster/grpc'
import { isReadOnly, type Operation, type OperationResult } from '@cluster/kv-store'
import type { Service, V3Context } from './context.ts'
import { toDeleteRange, toPut, toRange, toTxn, toTxnResponse } from './kv-codec.ts'
import { createLargeResponses } from './large-responses.ts'

export function createKvService(context: V3Context): Service {
  const { submit, header, settings, mvcc } = context
  const large = createLargeResponses(context)

  const checkSize = (requestBytes: number): void => {
    if (requestBytes > settings.requestBytesMax) throw etcdError('requestTooLarge')
  }

  /** Runs an authorized operation. One that reads many keys or bytes waits for its turn, so that few of them take memory. */
  async function run<Request extends Operation>(
    request: Request,
    call: ServerCall,
    encode: (result: Extract<OperationResult, { readonly kind: Request['kind'] }>) => Uint8Array | Promise<Uint8Array>,
  ): Promise<Uint8Array> {
    const submitted = large.submitIfCheap(request, call)
    if (submitted === undefined)
      return large.enqueue(call, request, async () => encode(large.checked(await submit(request, call))))
    const result = await submitted
    return large.fitsThisTurn(result)
      ? encode(result)
      : large.enqueue(call, request, async () => encode(large.checked(result)))
  }

  return {
    range: (request, call) => {
      const range = toRange(request)
      context.authorize(call, range)
      if (large.isPageable(range)) return large.readInPages(range, call)
      return run(range, call, ({ revision, kvs, more, count }) =>
        etcdMethods.range.response.encode({ header: header(revision), kvs, more, count }),
      )
    },
    put: async (request, call, requestBytes): Promise<EtcdResponseInit<'put'>> => {
      checkSize(requestBytes)
      const { revision, prevKv } = await submit(toPut(request), call)
      return { header: header(revision), prevKv }
    },
    deleteRange: (request, call, requestBytes) => {
      checkSize(requestBytes)
      const deleteRange = toDeleteRange(request)
      context.authorize(call, deleteRange)
      return run(deleteRange, call, ({ revision, deleted, prevKvs }) =>
        etcdMethods.deleteRange.response.encode({ header: header(revision), deleted, prevKvs }),
      )
    },
    txn: (request, call, requestBytes) => {
      const txn = toTxn(request)
      if (!isReadOnly(txn)) checkSize(requestBytes)
      context.authorize(call, txn)
      return run(txn, call, (result) =>
        etcdMethods.txn.response.encode({ header: header(result.revision), ...toTxnResponse(result) }),
      )
    },
    compact: async ({ revision, physical }, call) => {
      await submit({ kind: 'compact', revision }, call)
      if (physical) await mvcc.reclaimed()
      return { header: header() }
    },
  }
}
