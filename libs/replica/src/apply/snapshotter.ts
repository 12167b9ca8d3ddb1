/**
 * Writes a snapshot after a number of entries or bytes, so that the log can be compacted. It writes one part per event
 * loop turn while commands are applied, and one snapshot at a time.
 *
 * Under heavy load the entry limit is reached several times a second. So each snapshot is followed by a pause of ten
 * seconds, or nine times its duration if that is longer, which limits snapshots to a tenth of the time. Only `logBytes`
 * ends the pause early, to bound restart time and disk usage.
 */

import { type Clock, describeError, type Logger } from '@cluster/prelude'
import { encodeSnapshotMetadata, type SnapshotMetadata } from '../entry.ts'
import type { StateMachine } from '../state-machine.ts'
import type { LogPosition } from '../threads/messages.ts'
import type { Timers } from '../timers.ts'

/** The storage for snapshots. `openSnapshots` of `@cluster/wal` implements it. */
export type SnapshotFiles = {
  readonly create: (at: LogPosition) => Promise<{
    readonly write: (part: Uint8Array) => Promise<void>
    readonly commit: () => Promise<void>
    readonly abort: () => Promise<void>
  }>
  readonly read: (at: LogPosition, options: { readonly verify: 'along' }) => AsyncIterable<Uint8Array>
}

export type SnapshotLimits = {
  /** A snapshot is due after this many entries. Default 10,000. */
  readonly entryCount: number
  /** A snapshot is due after this many bytes of log, even during the pause. Default 256 MiB. */
  readonly logBytes: number
  /** The minimum pause between snapshots. Default 10 s, or 0 if `entryCount` is below its default. */
  readonly restMs: number
  /** Entries before the snapshot that the log keeps for members that lag, default 5,000. */
  readonly entriesKept: number
}

/**
 * Fills in the default limits. A small `entryCount` disables the pause between snapshots, which would otherwise
 * override it.
 */
export function applySnapshotLimitDefaults({
  entryCount = 10_000,
  logBytes = 256 * 1024 * 1024,
  restMs = entryCount < 10_000 ? 0 : 10_000,
  entriesKept = 5000,
}: Partial<SnapshotLimits>): SnapshotLimits {
  return { entryCount, logBytes, restMs, entriesKept }
}

export type SnapshotterOptions = {
  readonly machine: Pick<StateMachine<never, unknown>, 'snapshot'>
  readonly snapshots: SnapshotFiles
  readonly limits: SnapshotLimits
  readonly clock: Pick<Clock, 'monotonicMs'>
  readonly timers: Timers
  readonly log: Logger
  /** The cluster time: the clock that all members share, in ms since 1970. */
  readonly nowMs: () => number
  /** The membership to store in a snapshot, as of the last applied entry. */
  readonly membership: () => Pick<SnapshotMetadata, 'configuration' | 'incarnation'>
  /** Called when a snapshot is durable. The log may then drop the entries up to `keepAfterIndex`. */
  readonly release: (snapshot: LogPosition, keepAfterIndex: number) => void
  readonly measured: (outcome: 'written' | 'failed', seconds: number) => void
}

export interface Snapshotter {
  /** The newest durable snapshot; index 0 if there is none. */
  readonly newest: LogPosition
  /**
   * Reports the applied position and the log bytes since the last call, and starts a snapshot if one is due. Call it
   * only between entries.
   */
  applied(at: LogPosition, logBytes: number): void
  /** Takes a snapshot now, regardless of the limits. Resolves when it is durable or has failed. */
  take(): Promise<void>
  /** Aborts the snapshot in progress, and removes its file. */
  close(): Promise<void>
}

const retryMs = 30_000
/** The pause after a snapshot, as a multiple of its duration. */
const restsPerSnapshot = 9

/** @param last the position of the newest snapshot; index 0 if there is none */
export function createSnapshotter(last: LogPosition, options: SnapshotterOptions): Snapshotter {
  const { machine, snapshots, limits, clock, timers, log, nowMs, membership, release, measured } = options
  let newest = last
  let applied = last
  let logBytes = 0
  let working: Promise<void> | undefined
  /** After a failure, no snapshot starts before this time. */
  let notBeforeMs = Number.NEGATIVE_INFINITY
  let restsUntilMs = Number.NEGATIVE_INFINITY
  let isClosed = false

  const nextTurn = (): Promise<void> => new Promise((resolve) => timers.nextTurn(resolve))

  const write = async (at: LogPosition): Promise<boolean> => {
    // The first chunk is read before any `await`, so the snapshot shows the state exactly at entry `at`.
    const parts = machine.snapshot()[Symbol.iterator]()
    const first = parts.next()
    const head = encodeSnapshotMetadata({ formatVersion: 1, ...at, timeMs: nowMs(), ...membership() })
    try {
      const writer = await snapshots.create(at)
      try {
        await writer.write(head)
        for (let part = first; part.done !== true; part = parts.next()) {
          if (isClosed) {
            await writer.abort()
            return false
          }
          await writer.write(part.value)
          await nextTurn()
        }
        await writer.commit()
      } catch (error) {
        await writer.abort().catch(() => undefined)
        throw error
      }
    } finally {
      parts.return?.()
    }
    return true
  }

  const run = async (at: LogPosition): Promise<void> => {
    const startMs = clock.monotonicMs()
    const takenBytes = logBytes
    logBytes = 0
    try {
      if (!(await write(at)) || isClosed) return
      newest = at
      release(at, Math.max(0, at.index - limits.entriesKept))
      const endMs = clock.monotonicMs()
      if (limits.restMs > 0) restsUntilMs = endMs + Math.max(limits.restMs, restsPerSnapshot * (endMs - startMs))
      const seconds = (endMs - startMs) / 1000
      measured('written', seconds)
      log.info('snapshot written', { index: at.index, term: at.term, seconds })
    } catch (error) {
      notBeforeMs = clock.monotonicMs() + retryMs
      logBytes += takenBytes
      measured('failed', (clock.monotonicMs() - startMs) / 1000)
      log.error('snapshot failed; trying again later', { index: at.index, reason: describeError(error).join('; ') })
    }
  }

  const start = (): Promise<void> => {
    working = run(applied).finally(() => {
      working = undefined
    })
    return working
  }

  return {
    get newest() {
      return newest
    },
    applied: (at, bytes) => {
      applied = at
      logBytes += bytes
      if (working !== undefined || isClosed) return
      const hasManyBytes = logBytes >= limits.logBytes
      if (at.index - newest.index < limits.entryCount && !hasManyBytes) return
      const timeMs = clock.monotonicMs()
      if (timeMs < notBeforeMs || (timeMs < restsUntilMs && !hasManyBytes)) return
      void start()
    },
    take: async () => {
      await working
      // Another caller may have started the next snapshot during the wait.
      if (working !== undefined) await working
      else if (!isClosed && applied.index > newest.index) await start()
    },
    close: async () => {
      isClosed = true
      await working
    },
  }
}
