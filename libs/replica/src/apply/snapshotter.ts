/**
 * Writes a snapshot after a number of entries or bytes, so that the log can be compacted. It writes one part per event
 * loop turn while commands are applied, and one snapshot at a time.
 *
 * Under heavy load the entry limit is reached several times a second. So each snapshot is followed by a pause of ten
 * seconds, or nine times its duration if that is longer, which limits snapshots to a tenth of the time. Only `logBytes`
 * ends the pause early, to bound restart time and disk usage.
 */

import { describeError } from '@cluster/prelude'
import { encodeSnapshotMetadata } from '../entry.ts'
import type { LogPosition } from '../threads/messages.ts'
import type { ApplyThreadDeps } from './context.ts'
import type { AppliedMembership } from './membership.ts'

export type SnapshotterOptions = ApplyThreadDeps & {
  /** The cluster time to store in a snapshot. */
  readonly nowMs: () => number
  readonly membership: Pick<AppliedMembership, 'snapshotFields' | 'lastAdditionIndex'>
  readonly measured: (outcome: 'written' | 'failed', seconds: number) => void
}

export type Snapshotter = ReturnType<typeof createSnapshotter>

const retryMs = 30_000
/** The pause after a snapshot, as a multiple of its duration. */
const restsPerSnapshot = 9

/** @param last the position of the newest snapshot; index 0 if there is none */
export function createSnapshotter(last: LogPosition, options: SnapshotterOptions) {
  const { machine, snapshots, snapshotLimits: limits, clock, timers, log, nowMs, membership, link, measured } = options
  let newest = last
  let applied = last
  let logBytes = 0
  let working: Promise<void> | undefined
  /** After a failure, no snapshot starts before this time. */
  let notBeforeMs = Number.NEGATIVE_INFINITY
  let restsUntilMs = Number.NEGATIVE_INFINITY
  let isClosed = false
  let failure: string | undefined

  const nextTurn = (): Promise<void> => new Promise((resolve) => timers.nextTurn(resolve))

  const write = async (at: LogPosition): Promise<boolean> => {
    // The first chunk is read before any `await`, so the snapshot shows the state exactly at entry `at`.
    const parts = machine.snapshot()[Symbol.iterator]()
    const first = parts.next()
    const head = encodeSnapshotMetadata({ formatVersion: 1, ...at, timeMs: nowMs(), ...membership.snapshotFields })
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
      failure = undefined
      link.trySend({ type: 'release', snapshot: at, keepAfterIndex: Math.max(0, at.index - limits.entriesKept) })
      const endMs = clock.monotonicMs()
      if (limits.restMs > 0) restsUntilMs = endMs + Math.max(limits.restMs, restsPerSnapshot * (endMs - startMs))
      const seconds = (endMs - startMs) / 1000
      measured('written', seconds)
      log.info('snapshot written', { index: at.index, term: at.term, seconds })
    } catch (error) {
      notBeforeMs = clock.monotonicMs() + retryMs
      logBytes += takenBytes
      measured('failed', (clock.monotonicMs() - startMs) / 1000)
      failure = describeError(error).join('; ')
      log.error('snapshot failed; trying again later', { index: at.index, reason: failure })
    }
  }

  const start = (): Promise<void> => {
    working = run(applied).finally(() => {
      working = undefined
    })
    return working
  }

  return {
    /** The newest durable snapshot; index 0 if there is none. */
    get newest() {
      return newest
    },
    /** Why the last snapshot has failed; `undefined` once one is written. */
    get failure() {
      return failure
    },
    /**
     * Reports the applied position and the log bytes since the last call, and starts a snapshot if one is due. Call it
     * only between entries.
     */
    applied: (at: LogPosition, bytes: number): void => {
      applied = at
      logBytes += bytes
      if (working !== undefined || isClosed) return
      const hasManyBytes = logBytes >= limits.logBytes
      // A failed snapshot is repeated even if `take` has started it, so that its problem ends.
      const isDue = at.index - newest.index >= limits.entryCount || hasManyBytes || failure !== undefined
      if (!isDue) return
      const timeMs = clock.monotonicMs()
      if (timeMs < notBeforeMs || (timeMs < restsUntilMs && !hasManyBytes)) return
      void start()
    },
    /** Takes a snapshot now, regardless of the limits. Resolves when it is durable or has failed. */
    take: async () => {
      await working
      // Another caller may have started the next snapshot during the wait.
      if (working !== undefined) await working
      else if (!isClosed && applied.index > newest.index) await start()
    },
    /** Aborts the snapshot in progress, and removes its file. */
    close: async () => {
      isClosed = true
      await working
    },
  }
}
