/** A watch that continues after a lost connection, without gaps or repeats. */
import { type EtcdApi, type EtcdRequestInit, type EtcdResponse, etcdErrors } from '@cluster/etcd-api'
import { failure, type V3Context, v3Exit } from './command.ts'
import { isTransient, retryDelayMs } from './connection.ts'

export type WatchRequest = NonNullable<EtcdRequestInit<'watch'>['createRequest']>

/**
 * Yields the responses with events, and progress notifications.
 *
 * @param onOpen receives a function that asks the new stream for a progress notification
 * @throws KvctlError if the server cancels the watch; GrpcError if the first connection fails
 */
export async function* follow(
  { io, clock, signal }: Pick<V3Context, 'io' | 'clock' | 'signal'>,
  api: EtcdApi,
  request: WatchRequest,
  onOpen?: (requestProgress: () => void) => void,
): AsyncGenerator<EtcdResponse<'watch'>, never> {
  let { startRevision = 0 } = request
  for (let wasCreated = false; ; await clock.sleep(retryDelayMs, signal)) {
    try {
      const stream = await api.watch({ signal, metadata: { hasleader: 'true' } })
      stream.send({ createRequest: { ...request, startRevision } })
      onOpen?.(() => stream.send({ progressRequest: {} }))
      for await (const response of stream) {
        const { canceled, created, cancelReason, events, header } = response
        if (canceled) {
          io.stderr.write(`watch was canceled (${cancelReason || etcdErrors.compacted[1]})\n`)
          throw failure('watch is canceled by the server', v3Exit.canceled)
        }
        const next = (events.at(-1)?.kv?.modRevision ?? header?.revision ?? 0) + 1
        startRevision = created ? startRevision || next : Math.max(startRevision, next)
        wasCreated = true
        if (!created) yield response
      }
    } catch (error) {
      if (!wasCreated || signal.aborted || !isTransient(error)) throw error
    }
  }
}
