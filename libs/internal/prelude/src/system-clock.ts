import type { Clock } from './ports.ts'

/** The longest that one timer of Node can wait: 2^31 − 1 ms, about 25 days. */
export const timerMsMax = 2_147_483_647

const createClock = (onTimer: (timer: NodeJS.Timeout) => void): Clock => ({
  nowMs: () => Date.now(),
  monotonicMs: () => performance.now(),
  sleep: (ms, signal) =>
    new Promise((resolve) => {
      if (signal?.aborted === true) return resolve()
      let timer: NodeJS.Timeout
      const done = (): void => {
        clearTimeout(timer)
        signal?.removeEventListener('abort', done)
        resolve()
      }
      // Chain several timers for a long wait: Node fires a timer above the maximum at once.
      const wait = (remaining: number): void => {
        const next = Math.min(Math.max(remaining, 0), timerMsMax)
        timer = setTimeout(() => (remaining > next ? wait(remaining - next) : done()), next)
        onTimer(timer)
      }
      signal?.addEventListener('abort', done, { once: true })
      wait(Number.isNaN(ms) ? 0 : ms)
    }),
})

/** The system's clock. A pending sleep keeps the process alive; abort its signal to end it. */
export const systemClock: Clock = createClock(() => undefined)

/** The system's clock for work in the background, whose pending sleeps do not keep the process alive. */
export const backgroundClock: Clock = createClock((timer) => timer.unref?.())
