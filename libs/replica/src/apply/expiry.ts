/**
 * Expires state through the log. When a deadline has passed, the leader proposes a command with the current time, and
 * every member applies it. It proposes at most every 500 ms, and never while there is no deadline.
 */
import type { Timers } from '../timers.ts'

export type ExpirySchedulerOptions = {
  readonly nextDeadlineMs: () => number | undefined
  readonly nowMs: () => number
  /** Proposes the command that expires all state due at `timeMs`. Calls back when it was applied or has failed. */
  readonly propose: (timeMs: number, settled: () => void) => void
  readonly timers: Timers
}

export type ExpiryScheduler = ReturnType<typeof createExpiryScheduler>

const cadenceMs = 500
/** `setTimeout` overflows after about 24 days, so longer waits are split. */
const timerMsMax = 86_400_000

export function createExpiryScheduler({ nextDeadlineMs, nowMs, propose, timers }: ExpirySchedulerOptions) {
  let lastMs = Number.NEGATIVE_INFINITY
  let armedForMs: number | undefined
  let cancel: (() => void) | undefined
  let isProposing = false
  let isStopped = false

  const disarm = (): void => {
    cancel?.()
    cancel = undefined
    armedForMs = undefined
  }

  const look = (): void => {
    if (isProposing || isStopped) return
    const deadlineMs = nextDeadlineMs()
    if (deadlineMs === undefined) {
      if (armedForMs !== undefined) disarm()
      return
    }
    const dueMs = Math.max(deadlineMs, lastMs + cadenceMs)
    if (dueMs === armedForMs) return
    disarm()
    armedForMs = dueMs
    // A timer may fire slightly early, so one millisecond is added.
    cancel = timers.after(Math.min(Math.max(Math.ceil(dueMs - nowMs()), 0) + 1, timerMsMax), onTimer)
  }

  const onTimer = (): void => {
    disarm()
    const deadlineMs = nextDeadlineMs()
    const timeMs = nowMs()
    if (deadlineMs === undefined || deadlineMs > timeMs || timeMs - lastMs < cadenceMs) {
      look()
      return
    }
    lastMs = timeMs
    isProposing = true
    propose(timeMs, () => {
      isProposing = false
      look()
    })
  }

  return {
    /** Reschedules the timer. Call it whenever the earliest deadline may have changed. */
    look,
    stop: () => {
      isStopped = true
      disarm()
    },
  }
}
