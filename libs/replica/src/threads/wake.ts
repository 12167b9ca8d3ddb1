/**
 * Sleeping and waking across threads. Each thread has one word, which is 1 while it sleeps. Before a thread sleeps, it
 * sets the word and checks for work once more. A producer wakes a thread only if its word is set. So no wake-up is
 * lost, and a busy thread costs its producers only one read.
 */
/// <reference lib="es2024.sharedmemory" />

/** Wakes a sleeping thread, or a stage in this thread, because it has work. Cheap if it is awake. */
export interface ThreadWaker {
  signal(): void
}

const awake = 0
const asleep = 1

/** Allocates the shared 32-bit word on which one thread sleeps, like a futex. */
export const createFutexWord = (): SharedArrayBuffer => new SharedArrayBuffer(4)

/** Creates a waker for a thread that may sleep on any of these futex words. */
export function createThreadWaker(...memories: readonly SharedArrayBuffer[]): ThreadWaker {
  const words = memories.map((memory) => new Int32Array(memory))
  return {
    signal: () => {
      for (const word of words) {
        if (Atomics.load(word, 0) !== asleep || Atomics.compareExchange(word, 0, asleep, awake) !== asleep) continue
        Atomics.notify(word, 0, 1)
        return
      }
    },
  }
}

/**
 * Blocks this thread until another one signals its futex word, or until the timeout; returns at once if there is work.
 * The thread's event loop does not run meanwhile.
 *
 * @param timeoutMs `Infinity` for no limit
 */
export function sleepUntilWoken(word: Int32Array, hasWork: () => boolean, timeoutMs: number): void {
  Atomics.store(word, 0, asleep)
  if (!hasWork()) Atomics.wait(word, 0, asleep, timeoutMs)
  Atomics.store(word, 0, awake)
}

/**
 * Waits without blocking the event loop: calls back once, asynchronously, when another thread signals the futex word
 * or if there is work already.
 */
export function waitForWakeAsync(word: Int32Array, hasWork: () => boolean, onWake: () => void): void {
  Atomics.store(word, 0, asleep)
  if (hasWork()) {
    Atomics.store(word, 0, awake)
    setImmediate(onWake)
    return
  }
  const waiting = Atomics.waitAsync(word, 0, asleep)
  if (waiting.async) void waiting.value.then(onWake)
  else setImmediate(onWake)
}
