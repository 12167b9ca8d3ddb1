import type { Clock } from '@cluster/prelude'

/** Waits for `work`, or resolves to `undefined` after `limitMs`. Either way its signal fires then. */
export async function withTimeLimit<T>(
  clock: Pick<Clock, 'sleep'>,
  limitMs: number,
  work: (signal: AbortSignal) => Promise<T>,
) {
  const limit = new AbortController()
  const timeout = clock.sleep(limitMs, limit.signal).then(() => undefined)
  return await Promise.race([work(limit.signal), timeout]).finally(() => limit.abort())
}
