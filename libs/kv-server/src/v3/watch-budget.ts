/** Limits the memory of watchers: for each connection, and for the server. */
import type { KeyRange } from '@cluster/kv-store'
import { getOrCreate } from '@cluster/prelude'
import { serverLimits } from '../limits.ts'

/** The share of one connection. */
export type WatchBudget = {
  /** Returns false, and takes nothing, if a limit would be exceeded. */
  readonly take: (bytes: number) => boolean
  readonly release: (bytes: number) => void
}

/** What a watcher counts toward the limits. */
export const watcherBytesOf = ({ key, rangeEnd = '' }: KeyRange): number => 1024 + key.length + rangeEnd.length

/** Connections may use this much even if the server's limit is reached, so that greedy ones cannot lock others out. */
const guaranteedBytes = 64 * 1024

/** Returns a function that gives the budget of a connection, which any object identifies. */
export function createWatchBudget(): (connection: object) => WatchBudget {
  const budgets = new WeakMap<object, WatchBudget>()
  let total = 0
  const create = (): WatchBudget => {
    let used = 0
    return {
      take: (bytes) => {
        if (used + bytes > serverLimits.connectionWatcherBytesMax) return false
        if (used + bytes > guaranteedBytes && total + bytes > serverLimits.watcherBytesMax) return false
        used += bytes
        total += bytes
        return true
      },
      release: (bytes) => {
        used -= bytes
        total -= bytes
      },
    }
  }
  return (connection) => getOrCreate(budgets, connection, create)
}
