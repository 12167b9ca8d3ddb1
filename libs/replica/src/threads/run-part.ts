/**
 * The two loops that run a pipeline stage (consensus or log writing) in a worker thread: blocking, or on the event
 * loop.
 *
 * @see docs/decisions/005-one-process-three-threads.md for what a wake-up costs
 */
import { createMemoryReleaser, memoryCheckIntervalMs } from '@cluster/prelude'
import type { LogFlushWaiter } from './flush-wait.ts'
import type { PipelineStage } from './part.ts'
import { sleepUntilWoken, waitForWakeAsync } from './wake.ts'

/** Runs a pipeline stage until it ends, and blocks the thread whenever the stage has no work. */
export function runStageBlocking(part: PipelineStage, wordMemory: SharedArrayBuffer): void {
  const word = new Int32Array(wordMemory)
  const releaseMemory = createMemoryReleaser()
  while (!part.isOver) {
    if (part.step()) continue
    releaseMemory()
    sleepUntilWoken(word, part.hasWork, Math.min(part.sleepMs(), memoryCheckIntervalMs))
  }
}

/** After this many consecutive steps the thread yields to its event loop. */
const stepsPerTurn = 16
/** How long a stage without timers may block its thread before the event loop runs again. */
const blockingMsMax = 10

/** After this long without a turn, the thread counts as idle. */
const idleMs = 20

type EventLoopOptions = {
  /** Registers the callback for input that arrives through the event loop. */
  readonly onInput: (callback: () => void) => void
  readonly flushWait: LogFlushWaiter
}

/** Runs a pipeline stage on the event loop, for a thread that also has sockets. Rejects if a step throws. */
export function runStageOnEventLoop(
  part: PipelineStage,
  wordMemory: SharedArrayBuffer,
  { onInput, flushWait }: EventLoopOptions,
): Promise<void> {
  const word = new Int32Array(wordMemory)
  return new Promise((resolve, reject) => {
    let hasEnded = false
    let isScheduled = false
    /** `Atomics.waitAsync` cannot be cancelled, so one wait stays pending while sockets and timers run other steps. */
    let isWaiting = false
    let lastTurnMs = 0
    /** When the stage needs its next step if no input arrives. */
    let stepDueMs = 0
    let timer: { readonly handle: NodeJS.Timeout; readonly dueMs: number } | undefined

    /** Schedules one turn with `setImmediate`, so that input from all readable sockets is handled together. */
    const schedule = (): void => {
      if (isScheduled) return
      isScheduled = true
      setImmediate(onImmediate)
    }
    /** An idle thread has no other input to wait for, and saves the second pass of the event loop. */
    const scheduleInput = (): void => {
      if (isScheduled) return
      isScheduled = true
      if (performance.now() - lastTurnMs > idleMs) process.nextTick(onImmediate)
      else setImmediate(onImmediate)
    }
    const onImmediate = (): void => {
      isScheduled = false
      turn()
    }
    const onWake = (): void => {
      isWaiting = false
      turn()
    }
    const onTimer = (): void => {
      timer = undefined
      // Each heartbeat postpones a follower's deadline, so most of its timers fire too early.
      if (performance.now() < stepDueMs) armTimer()
      // The step is deferred, because after a stall the messages that wait in the sockets must be read first.
      else schedule()
    }
    /** The timer is replaced only by an earlier one, because Node wakes the thread for a cleared timer too. */
    const armTimer = (): void => {
      if (stepDueMs >= (timer?.dueMs ?? Number.POSITIVE_INFINITY) - 1) return
      clearTimeout(timer?.handle)
      timer = { handle: setTimeout(onTimer, Math.max(0, Math.ceil(stepDueMs - performance.now()))), dueMs: stepDueMs }
    }

    const wait = (): void => {
      stepDueMs = performance.now() + part.sleepMs()
      armTimer()
      if (isWaiting) return
      isWaiting = true
      waitForWakeAsync(word, part.hasWork, onWake)
    }

    const awaitFlush = (): void => {
      flushWait.block()
      schedule()
    }

    const end = (settle: () => void): void => {
      hasEnded = true
      clearTimeout(timer?.handle)
      settle()
    }

    const turn = (): void => {
      if (hasEnded) return
      lastTurnMs = performance.now()
      try {
        if (!isWaiting) runBlocking(part, word)
        // Step until one step is idle before sleeping, because a step can leave work that `hasWork` does not see.
        let steps = 0
        while (steps < stepsPerTurn && part.step()) steps += 1
        if (part.isOver) end(resolve)
        else if (steps === stepsPerTurn) schedule()
        // Block for the disk flush only in a later tick, after this turn's messages have been written to the peers'
        // sockets.
        else if (flushWait.isWorthwhile()) process.nextTick(awaitFlush)
        else wait()
      } catch (error) {
        end(() => reject(error))
      }
    }

    onInput(scheduleInput)
    turn()
  })
}

/**
 * Runs the stage with blocking waits in a one-member cluster, which has no ticks or peers. Its work comes from another
 * thread, and a blocking wait costs one system call where the event loop makes three.
 */
function runBlocking(part: PipelineStage, word: Int32Array): void {
  let untilMs: number | undefined
  while ((part.mayBlock?.() ?? part.sleepMs() === Number.POSITIVE_INFINITY) && !part.isOver) {
    const nowMs = performance.now()
    untilMs ??= nowMs + blockingMsMax
    if (nowMs >= untilMs) return
    if (!part.step()) sleepUntilWoken(word, part.hasWork, untilMs - nowMs)
  }
}
