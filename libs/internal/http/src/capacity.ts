/** The limits that all listeners of a process share, because file descriptors and memory are per process. */

import { readFileSync } from 'node:fs'
import { tryOrUndefined } from '@cluster/prelude'
import { processWideListenerLimits } from './limits.ts'
import { MemoryBudget } from './memory-budget.ts'

/** A connection of any listener, as seen by the connection limit. */
export type EvictableConnection = {
  /**
   * Closes the connection to make room for a new one, if it has received nothing since the last call and is idle,
   * closing, or paused (so that a disconnect would go unnoticed). Returns whether it was closed.
   */
  evictIfIdle(): boolean
}

/** The most connections that one eviction scans, so that a full server does not scan them all for each new one. */
const scannedMax = 4096

export class ConnectionLimiter {
  /** The maximum number of concurrent connections. */
  readonly connectionsMax: number
  readonly handshakesMax: number
  readonly incoming: MemoryBudget
  readonly outgoing: MemoryBudget
  readonly outgoingStreams: MemoryBudget
  readonly #connections = new Set<EvictableConnection>()

  constructor(limits: Partial<Record<keyof typeof processWideListenerLimits | 'descriptorsMax', number>> = {}) {
    const { descriptorsMax = fileDescriptorsMax() ?? Number.POSITIVE_INFINITY } = limits
    const { descriptorsKept, handshakesMax, incomingBytesMax, outgoingBytesMax, outgoingStreamBytesMax } = {
      ...processWideListenerLimits,
      ...limits,
    }
    // Reserve descriptors for files, but always leave at least a third of the process's limit for connections.
    this.connectionsMax = Math.max(descriptorsMax - descriptorsKept, Math.floor(descriptorsMax / 3))
    this.handshakesMax = handshakesMax
    this.incoming = new MemoryBudget(incomingBytesMax)
    this.outgoing = new MemoryBudget(outgoingBytesMax)
    this.outgoingStreams = new MemoryBudget(outgoingStreamBytesMax)
  }

  get connectionCount(): number {
    return this.#connections.size
  }

  enter(connection: EvictableConnection): void {
    this.#connections.add(connection)
  }

  leave(connection: EvictableConnection): void {
    this.#connections.delete(connection)
  }

  /** Evicts an idle connection of any listener. Returns false if none was found. */
  evictIdleConnection(): boolean {
    return evictOldestIdleConnection(this.#connections)
  }
}

/** Closes one idle connection, trying the oldest first. Returns false if none was found. */
export function evictOldestIdleConnection(connections: Set<EvictableConnection>): boolean {
  // Bound the loop: connections that are moved to the end of the set would be visited again.
  let scansLeft = Math.min(connections.size, scannedMax)
  for (const connection of connections) {
    if (scansLeft === 0) return false
    scansLeft--
    if (connection.evictIfIdle()) return true
    // Move it to the end, so that the next eviction starts with other connections.
    connections.delete(connection)
    connections.add(connection)
  }
  return false
}

let ofProcess: ConnectionLimiter | undefined

/** The process-wide connection and memory limiter, which listeners use by default. */
export const processConnectionLimiter = (): ConnectionLimiter => {
  ofProcess ??= new ConnectionLimiter()
  return ofProcess
}

/** The soft limit on open files of this process, or undefined without /proc. */
export function fileDescriptorsMax(): number | undefined {
  const limits = tryOrUndefined(() => readFileSync('/proc/self/limits', 'utf8')) ?? ''
  const [, soft = ''] = /^Max open files\s+(\d+)/m.exec(limits) ?? []
  return soft === '' ? undefined : Number(soft)
}
