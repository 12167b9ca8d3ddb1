/** Runs costly calls a few at a time, so that they hold neither the event loop nor much memory. */

import { etcdError } from '@cluster/etcd-api'
import type { ServerCall } from '@cluster/grpc'
import { FairQueue } from '@cluster/http'
import { getOrCreate } from '@cluster/prelude'
import type { Timers } from '@cluster/replica/internal'
import { serverLimits } from '../limits.ts'

/**
 * Runs `task` in a later turn of the event loop, when the caller's turn has come.
 *
 * @param requestBytes the memory that the request holds while it waits
 * @throws GrpcError `grpc/resource-exhausted` if large requests fill the queue, or the reason why the call has ended
 */
export type CallQueue = <Result>(
  call: ServerCall,
  task: () => Result | Promise<Result>,
  requestBytes?: number,
) => Promise<Result>

type Connection = { readonly address: string; readonly waiting: Set<() => void> }

/** A request of up to this size may always wait, because the limit on open calls bounds their memory. */
const smallBytes = 4096

/** Client addresses take turns, and so do the connections of one address. A connection's calls run in order. */
export function createCallQueue(timers: Pick<Timers, 'nextTurn'>): CallQueue {
  const connections = new WeakMap<object, Connection>()
  const turns = new FairQueue<Connection>()
  let running = 0
  let waitingBytes = 0

  async function waitForTurn({ peer, signal }: ServerCall, requestBytes: number): Promise<void> {
    signal.throwIfAborted()
    if (requestBytes > smallBytes && waitingBytes + requestBytes > serverLimits.waitingBytesMax)
      throw etcdError('tooManyRequests')
    // Calls within the process have no peer, and count as one connection.
    const connection = getOrCreate(connections, peer ?? turns, () => ({
      address: peer?.kind === 'tcp' ? peer.address : '',
      waiting: new Set<() => void>(),
    }))
    await new Promise<void>((resolve, reject) => {
      const leave = (): void => {
        signal.removeEventListener('abort', cancel)
        waitingBytes -= requestBytes
        connection.waiting.delete(start)
        if (connection.waiting.size === 0) turns.delete(connection)
        else turns.add(connection)
      }
      const start = (): void => {
        leave()
        resolve()
      }
      const cancel = (): void => {
        leave()
        reject(signal.reason)
      }
      signal.addEventListener('abort', cancel)
      waitingBytes += requestBytes
      connection.waiting.add(start)
      turns.add(connection)
    })
  }

  return async (call, task, requestBytes = 0) => {
    if (running < serverLimits.costlyCallsMax) running += 1
    else await waitForTurn(call, requestBytes)
    try {
      await new Promise<void>((resolve) => timers.nextTurn(resolve))
      call.signal.throwIfAborted()
      return await task()
    } finally {
      const [start] = turns.shift()?.waiting ?? []
      if (start === undefined) running -= 1
      else start()
    }
  }
}
