/** The leases, with a min-heap by deadline. Ties go by ID, so that all members expire leases in the same order. */
import type { ByteString } from '@cluster/prelude'
import type { LeaseId } from './command.ts'

type HeldLease = {
  readonly id: LeaseId
  readonly ttlSeconds: number
  readonly keys: Set<ByteString>
  deadlineMs: number
  heapIndex: number
}

export class Leases {
  readonly byId = new Map<LeaseId, HeldLease>()
  readonly #heap: HeldLease[] = []
  /** The Raft term in which all deadlines were set. */
  term = 0

  /** The lease that is due first. */
  get first(): HeldLease | undefined {
    return this.#heap[0]
  }

  add(id: LeaseId, ttlSeconds: number, deadlineMs: number): void {
    const lease = { id, ttlSeconds, keys: new Set<ByteString>(), deadlineMs, heapIndex: this.#heap.length }
    this.byId.set(id, lease)
    this.#heap.push(lease)
    this.#settle(lease)
  }

  /** Gives a lease its full TTL from `timeMs` on. A delayed entry never shortens it. */
  renew(lease: HeldLease, timeMs: number): void {
    lease.deadlineMs = Math.max(lease.deadlineMs, deadlineOf(lease.ttlSeconds, timeMs))
    this.#settle(lease)
  }

  remove(lease: HeldLease): void {
    const last = this.#heap.at(-1) ?? lease
    this.#swap(lease, last)
    this.#heap.pop()
    this.byId.delete(lease.id)
    if (last !== lease) this.#settle(last)
  }

  #settle(lease: HeldLease): void {
    for (;;) {
      const parent = lease.heapIndex === 0 ? undefined : this.#heap[(lease.heapIndex - 1) >>> 1]
      const [left, right] = [this.#heap[2 * lease.heapIndex + 1], this.#heap[2 * lease.heapIndex + 2]]
      const child = left && right && isBefore(right, left) ? right : left
      if (parent && isBefore(lease, parent)) this.#swap(lease, parent)
      else if (child && isBefore(child, lease)) this.#swap(lease, child)
      else return
    }
  }

  #swap(one: HeldLease, other: HeldLease): void {
    ;[one.heapIndex, other.heapIndex] = [other.heapIndex, one.heapIndex]
    this.#heap[one.heapIndex] = one
    this.#heap[other.heapIndex] = other
  }
}

export const deadlineOf = (ttlSeconds: number, timeMs: number): number => Math.ceil(timeMs) + ttlSeconds * 1000

const isBefore = (one: HeldLease, other: HeldLease): boolean =>
  one.deadlineMs === other.deadlineMs ? one.id < other.id : one.deadlineMs < other.deadlineMs
