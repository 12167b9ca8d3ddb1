/** Lets callers wait until a predicate is true. Each call of `wake` evaluates it again, like a condition variable. */
import { timerMsMax } from '@cluster/prelude'

export function createPredicateWaiter() {
  const waiters = new Set<() => void>()
  return {
    /** Makes all waiters check their condition again. */
    wake(): void {
      for (const look of [...waiters]) look()
    },
    /** Resolves to true once the condition holds, or to false on timeout. */
    until(holds: () => boolean, timeoutMs: number): Promise<boolean> {
      if (holds()) return Promise.resolve(true)
      return new Promise((resolve) => {
        const finish = (outcome: boolean): void => {
          clearTimeout(timer)
          waiters.delete(look)
          resolve(outcome)
        }
        const look = (): void => {
          // Defer the check: `wake` is called on a unit's state change, before the job queue has completed its job.
          setImmediate(() => {
            if (waiters.has(look) && holds()) finish(true)
          })
        }
        const timer = setTimeout(() => finish(false), Math.min(timeoutMs, timerMsMax))
        waiters.add(look)
      })
    },
  }
}
