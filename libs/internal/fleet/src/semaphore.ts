export type Semaphore = ReturnType<typeof createSemaphore>

/** A counting semaphore that serves its waiters in order. */
export function createSemaphore(permits: number) {
  const waiters = new Set<() => void>()
  let free = permits
  return {
    /** Takes a permit. Rejects with the signal's reason if it has to wait and the signal fires. */
    async acquire(signal: AbortSignal): Promise<void> {
      if (free > 0) return void free--
      signal.throwIfAborted()
      await new Promise<void>((resolve, reject) => {
        const onAbort = (): void => {
          waiters.delete(wake)
          reject(signal.reason)
        }
        const wake = (): void => {
          waiters.delete(wake)
          signal.removeEventListener('abort', onAbort)
          resolve()
        }
        waiters.add(wake)
        signal.addEventListener('abort', onAbort, { once: true })
      })
    },
    release(): void {
      const [wake] = waiters
      if (wake === undefined) free++
      else wake()
    },
  }
}

/** Runs `work` with a permit. */
export async function withPermit<T>(semaphore: Semaphore, signal: AbortSignal, work: () => Promise<T>): Promise<T> {
  await semaphore.acquire(signal)
  try {
    return await work()
  } finally {
    semaphore.release()
  }
}
