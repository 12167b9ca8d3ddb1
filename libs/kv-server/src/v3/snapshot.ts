/** `Maintenance.Snapshot`: streams the whole store as of one entry, while writes go on. */
import { etcdError } from '@cluster/etcd-api'
import { GrpcError } from '@cluster/grpc'
import { serverLimits } from '../limits.ts'
import { encodeSnapshotFile } from '../snapshot-file.ts'
import type { Handler, V3Context } from './context.ts'

const blobBytes = 32 * 1024

export function createSnapshotHandler({
  replica,
  store,
  timers,
  linearize,
  authorize,
}: V3Context): Handler<'snapshot'> {
  let openCount = 0

  /** An open snapshot keeps compacted revisions in memory, so a client that stops reading loses it. */
  const waitForReader = (drained: Promise<void>): Promise<void> =>
    new Promise((resolve, reject) => {
      const stalled = (): void =>
        reject(new GrpcError('grpc/deadline-exceeded', 'the client stopped reading the snapshot'))
      const cancel = timers.after(serverLimits.largeReadStallMs, stalled)
      void drained.then(() => {
        cancel()
        timers.nextTurn(resolve)
      })
    })

  return async (call) => {
    const { send, drained, signal } = call
    if (openCount >= serverLimits.snapshotStreamsMax) throw etcdError('tooManyRequests')
    openCount += 1
    try {
      // Unlike etcd: the snapshot of a member that is cut off would lack acknowledged writes (etcd issue 14412).
      await linearize()
      authorize(call, { kind: 'method', name: 'snapshot' })
      const stores = { store: replica.store, mvcc: store, index: replica.appliedIndex, term: replica.appliedTerm }
      for (const { bytes, remainingBytes } of encodeSnapshotFile(stores)) {
        for (let at = 0; at < bytes.length; at += blobBytes) {
          const blob = bytes.subarray(at, at + blobBytes)
          send({ remainingBytes: remainingBytes + bytes.length - at - blob.length, blob })
        }
        await waitForReader(drained())
        signal.throwIfAborted()
      }
    } finally {
      openCount -= 1
    }
  }
}
