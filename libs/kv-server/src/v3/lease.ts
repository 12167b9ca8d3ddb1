/** The Lease service (docs/rules/etcd-v3.md §6). */
import { randomBytes } from 'node:crypto'
import type { EtcdResponseInit } from '@cluster/etcd-api'
import type { ServerCall } from '@cluster/grpc'
import type { LeaseId } from '@cluster/kv-store'
import { createCallQueue } from './call-queue.ts'
import type { Service, V3Context } from './context.ts'
import { toGrpcError } from './errors.ts'

/** A keep-alive stream is not read while this many of its renewals wait for the leader. */
const pendingRenewalsMax = 1024
/** A longer list of leases or keys waits for its turn to be sorted and encoded. */
const shortListMax = 500

/** A random positive ID. Small ones would do harm: some releases of CoreDNS take the lower 32 bits for a TTL. */
export const randomLeaseId = (): LeaseId => randomBytes(8).readBigUInt64BE() >> 1n || 1n

export function createLeaseService(context: V3Context): Service {
  const { submit, authorize, linearize, header, store, mvcc } = context
  // A shorter lease could expire during one election.
  const ttlSecondsMin = Math.ceil((1.5 * context.electionMs) / 1000)

  const queue = createCallQueue(context.timers)
  const list = <Reply>(length: number, call: ServerCall, build: () => Reply): Reply | Promise<Reply> =>
    length > shortListMax ? queue(call, build) : build()

  const describe = (
    id: LeaseId,
    remainingMs: number | undefined,
    withKeys: boolean,
    call: ServerCall,
  ): EtcdResponseInit<'leaseTimeToLive'> => {
    authorize(call, { kind: 'lease-time-to-live', id, withKeys })
    const lease = store.leases.get(id)
    if (lease === undefined || remainingMs === undefined) return { header: header(), id, ttl: -1 }
    const ttl = Math.max(0, Math.floor(remainingMs / 1000))
    const keys = withKeys ? [...lease.keys].sort().map((key) => Buffer.from(key, 'latin1')) : []
    return { header: header(), id, ttl: Math.min(ttl, lease.ttlSeconds), grantedTtl: lease.ttlSeconds, keys }
  }

  const renew = (id: LeaseId, call: ServerCall): Promise<EtcdResponseInit<'leaseKeepAlive'>> =>
    new Promise((resolve, reject) => {
      authorize(call, { kind: 'lease-renew', ids: [id] })
      // The header is from before the renewal, so the lease is known to have existed at its revision.
      const before = header()
      mvcc.renew(id, (settled) =>
        settled.kind === 'failed'
          ? reject(toGrpcError(settled))
          : resolve({ header: before, id, ttl: settled.ttlSeconds }),
      )
    })

  const timeToLive = (id: LeaseId): Promise<number | undefined> =>
    new Promise((resolve, reject) =>
      mvcc.timeToLive(id, (settled) =>
        settled.kind === 'failed' ? reject(toGrpcError(settled)) : resolve(settled.remainingMs),
      ),
    )

  return {
    leaseGrant: async (request, call) => {
      const id = request.id === 0n ? randomLeaseId() : request.id
      const ttl = Math.max(request.ttl, ttlSecondsMin)
      const { revision } = await submit({ kind: 'lease-grant', id, ttlSeconds: ttl }, call)
      return { header: header(revision), id, ttl }
    },
    leaseRevoke: async ({ id }, call) => ({
      header: header((await submit({ kind: 'lease-revoke', id }, call)).revision),
    }),
    // A client renews all its leases on one stream, so renewals run concurrently. They are answered in order.
    leaseKeepAlive: (stream) =>
      new Promise((resolve, reject) => {
        const serve = async (): Promise<void> => {
          let answered = Promise.resolve()
          let pending = 0
          for await (const { id } of stream.requests) {
            pending += 1
            answered = Promise.all([renew(id, stream), answered]).then(([response]) => {
              pending -= 1
              stream.send(response)
            })
            answered.catch(reject)
            if (pending >= pendingRenewalsMax) await answered
            await stream.drained()
          }
          await answered
        }
        serve().then(resolve, reject)
      }),
    leaseTimeToLive: async ({ id, keys: withKeys }, call) => {
      const remainingMs = await timeToLive(id)
      const keyCount = withKeys ? (store.leases.get(id)?.keys.size ?? 0) : 0
      return list(keyCount, call, () => describe(id, remainingMs, withKeys, call))
    },
    leaseLeases: async (_, call) => {
      await linearize()
      return list(store.leases.size, call, () => {
        const leases = [...store.leases.values()].sort((left, right) => left.deadlineMs - right.deadlineMs)
        return { header: header(), leases: leases.map(({ id }) => ({ id })) }
      })
    },
  }
}
