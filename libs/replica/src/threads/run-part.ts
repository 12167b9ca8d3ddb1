/**
 * The two loops that drive a part in a worker thread.
 *
 * @see docs/decisions/005-one-process-three-threads.md for what a wake-up costs
 */
import type { FlushWait } from './flush-wait.ts'
import type { Part } from './part.ts'
import { sleep, sleepAsync } from './wake.ts'

/** Runs a part until it is over, and blocks the thread whenever the part has no work. */
export function runPart(part: Part, wordMemory: SharedArrayBuffer): void {
  const word = new Int32Array(wordMemory)
  while (!part.isOver) {
    if (!part.step()) sleep(word, part.hasWork, part.sleepMs())
  }
}

/** After this many consecutive steps the thread yields to its event loop. */
const stepsPerTurn = 16
/** How long a part without deadlines may keep its thread from the event loop. */
const blockingMsMax = 10

type EventLoopOptions = {
  /** Registers the callback for input that arrives through the event loop. */
  readonly onInput: (callback: () => void) => void
  readonly flushWait: FlushWait
}

/** As `runPart`, in a thread that also has sockets. Rejects if a step throws. */
export function runPartOnEventLoop(
  part: Part,
  wordMemory: SharedArrayBuffer,
  { onInput, flushWait }: EventLoopOptions,
): Promise<void> {
  const word = new Int32Array(wordMemory)
  return new Promise((resolve, reject) => {
    let hasEnded = false
    let isScheduled = false
    /** An asynchronous wait cannot be cancelled, so it stays pending across the turns that have other causes. */
    let isWaiting = false
    let timer: { readonly handle: NodeJS.Timeout; readonly dueMs: number } | undefined

    /** One turn handles the input of all sockets that were readable together. */
    const schedule = (): void => {
      if (isScheduled) return
      isScheduled = true
      setImmediate(onImmediate)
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
      // Not at once: after a stall, the messages that wait in the sockets must be read first.
      schedule()
    }

    const wait = (): void => {
      const sleepMs = part.sleepMs()
      const dueMs = performance.now() + sleepMs
      // A timer that is too early only costs an empty turn, so it is kept.
      if (dueMs < (timer?.dueMs ?? Number.POSITIVE_INFINITY) - 1) {
        clearTimeout(timer?.handle)
        timer = { handle: setTimeout(onTimer, Math.ceil(sleepMs)), dueMs }
      }
      if (isWaiting) return
      isWaiting = true
      sleepAsync(word, part.hasWork, onWake)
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
      try {
        if (!isWaiting) runBlocking(part, word)
        // Always last: a step can leave work that `hasWork` does not see, so the thread may wait only after an idle step.
        let steps = 0
        while (steps < stepsPerTurn && part.step()) steps += 1
        if (part.isOver) end(resolve)
        else if (steps === stepsPerTurn) schedule()
        // In a later tick, because the frames of this turn are written in the next one.
        else if (flushWait.isWorthwhile()) process.nextTick(awaitFlush)
        else wait()
      } catch (error) {
        end(() => reject(error))
      }
    }

    onInput(schedule)
    turn()
  })
}

/**
 * A part without deadlines has no peers to answer: it belongs to the only member of its cluster. Its next work comes from
 * another thread, and a blocking wait for that costs one system call where the event loop makes three.
 */
function runBlocking(part: Part, word: Int32Array): void {
  let untilMs: number | undefined
  while (part.sleepMs() === Number.POSITIVE_INFINITY && !part.isOver) {
    const nowMs = performance.now()
    untilMs ??= nowMs + blockingMsMax
    if (nowMs >= untilMs) return
    if (!part.step()) sleep(word, part.hasWork, untilMs - nowMs)
  }
}
