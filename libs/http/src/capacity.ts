/** The limits that all listeners of a process share, because file descriptors and memory are per process. */
import { readFileSync } from 'node:fs'
import { processLimits } from './limits.ts'
import { MemoryBudget } from './memory-budget.ts'

/** A connection of any listener, as seen by the connection limit. */
export type Guest = {
  /**
   * Closes the connection if it is idle, or if its client's liveness cannot be observed, and it has received nothing
   * since the last call. Returns whether it was closed.
   */
  leaveIfSilent(): boolean
}

/**
 * The most connections that one eviction scans, so that a full server does not scan all of them for each new
 * connection.
 */
const looksMax = 4096

export class Capacity {
  /** The maximum number of concurrent connections. */
  readonly connectionsMax: number
  readonly handshakesMax: number
  readonly incoming: MemoryBudget
  readonly outgoing: MemoryBudget
  readonly #guests = new Set<Guest>()

  constructor(limits: Partial<Record<keyof typeof processLimits | 'descriptorsMax', number>> = {}) {
    const { descriptorsMax = fileDescriptorsMax() ?? Number.POSITIVE_INFINITY } = limits
    const { descriptorsKept, handshakesMax, incomingBytesMax, outgoingBytesMax } = { ...processLimits, ...limits }
    // With a very low descriptor limit, a third of it is still available for connections.
    this.connectionsMax = Math.max(descriptorsMax - descriptorsKept, Math.floor(descriptorsMax / 3))
    this.handshakesMax = handshakesMax
    this.incoming = new MemoryBudget(incomingBytesMax)
    this.outgoing = new MemoryBudget(outgoingBytesMax)
  }

  get connectionCount(): number {
    return this.#guests.size
  }

  enter(guest: Guest): void {
    this.#guests.add(guest)
  }

  leave(guest: Guest): void {
    this.#guests.delete(guest)
  }

  /** Evicts an idle connection of any listener. Returns false if none was found. */
  makeRoom(): boolean {
    return closeSilent(this.#guests)
  }
}

/** Closes one idle connection, trying the oldest first. Returns false if none was found. */
export function closeSilent(guests: Set<Guest>): boolean {
  // Bound the loop: connections that are moved to the end of the set would be visited again.
  let looks = Math.min(guests.size, looksMax)
  for (const guest of guests) {
    if (looks === 0) return false
    looks--
    if (guest.leaveIfSilent()) return true
    // Move it to the end, so that the next eviction starts with other connections.
    guests.delete(guest)
    guests.add(guest)
  }
  return false
}

let ofProcess: Capacity | undefined

/** The process-wide `Capacity`, which listeners use by default. */
export const processCapacity = (): Capacity => {
  ofProcess ??= new Capacity()
  return ofProcess
}

/** The soft limit on open files of this process, or undefined without /proc. */
export function fileDescriptorsMax(): number | undefined {
  try {
    const [, soft = ''] = /^Max open files\s+(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8')) ?? []
    return soft === '' ? undefined : Number(soft)
  } catch {
    return undefined
  }
}
