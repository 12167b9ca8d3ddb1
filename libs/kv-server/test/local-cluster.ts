/** Three members in one process, each with a disk of its own, over a network in memory. */

import type { StoreOptions } from '@cluster/kv-store'
import { encodeInitialMembers, type PeerTransport, type SnapshotLimits } from '@cluster/replica/internal'
import { createMemoryDisk, type MemoryDisk } from '@cluster/testing/memory-disk'
import type { RunningReplica } from '../src/replica/store-replica.ts'
import { createTestClock, openLocalReplica } from './local-replica.ts'
import { createMemoryNetwork } from './memory-network.ts'

export const ids = ['a1', 'b2', 'c3']

/** The members, and time that passes while the test waits for something. */
export function createCluster({
  seed = 0,
  join,
  turn = () => new Promise((resolve) => setImmediate(resolve)),
  recentMax,
  storeOptions,
  limits = {},
  onFatal = () => undefined,
  aheadMs = () => 0,
  peerUrlOf = (id) => `http://${id}:2380`,
}: {
  /** For elections. */
  readonly seed?: number
  /** Entries that members keep in memory for others. */
  readonly recentMax?: number | undefined
  readonly storeOptions?: StoreOptions
  readonly limits?: Partial<SnapshotLimits>
  readonly onFatal?: (id: string, error: Error) => void
  /** How far a member's wall clock is ahead. */
  readonly aheadMs?: (id: string) => number
  readonly join?: (id: string) => PeerTransport
  /** One turn of the event loop. With real sockets it must take time, or elections would be over before a packet arrives. */
  readonly turn?: () => Promise<unknown>
  readonly peerUrlOf?: (id: string) => string
} = {}) {
  const clock = createTestClock()
  const network = createMemoryNetwork()
  const founding = encodeInitialMembers(ids.map((id) => ({ id, peerUrls: [peerUrlOf(id)] })))
  const disks = new Map<string, MemoryDisk>(ids.map((id) => [id, createMemoryDisk(['/data'])]))
  let origin = seed * 1000
  const until = async <T>(find: () => T | undefined | false): Promise<T> => {
    for (let turns = 0; turns < 20_000; turns += 1) {
      const found = find()
      if (found !== undefined && found !== false) return found
      // Much happens in a tick, as on a real machine.
      if (turns % 20 === 0) clock.pass(10)
      await turn()
    }
    throw new Error('it does not come to hold')
  }
  /** Lets time pass, with much to happen in it. */
  const pass = async (ms: number): Promise<void> => {
    for (let passedMs = 0; passedMs < ms; passedMs += 10) {
      clock.pass(10)
      for (let turns = 0; turns < 5; turns += 1) await turn()
    }
  }
  const settle = async <T>(promise: Promise<T>): Promise<T> => {
    let isSettled = false
    const done = (): void => {
      isSettled = true
    }
    promise.then(done, done)
    await until(() => isSettled)
    return promise
  }
  /** A member that is no founder joins, whatever its settings say. */
  const start = (id: string, isForcedNewCluster = false): Promise<RunningReplica> => {
    const disk = disks.get(id) ?? createMemoryDisk(['/data'])
    disks.set(id, disk)
    origin += 1
    const own = { ...clock, nowMs: () => clock.nowMs() + aheadMs(id) }
    return openLocalReplica({
      isForcedNewCluster,
      recentMax,
      storeOptions,
      limits,
      onFatal: (error) => onFatal(id, error),
      disk,
      origin,
      clock: own,
      member: { id, peers: (join ?? network.join)(id), founding },
    })
  }
  /** Time passes, and no timer fires meanwhile. */
  const standStill = (ms: number): void => {
    clock.elapsedMs += ms
  }
  return { clock, network, disks, standStill, until, pass, settle, start }
}
