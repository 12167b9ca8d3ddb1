/** Makes a client final after `close`. Its transport would otherwise open new connections on demand. */
import type { Kv } from '@cluster/kv'
import { closedError, forwardAbort, validateWatchArguments } from '@cluster/kv/internal'

/** The same store, except that its watches end when `closed` fires, and later calls fail with `kv/closed`. */
export function untilClosed(kv: Kv, closed: AbortSignal): Kv {
  const watches = new Set<AbortController>()
  closed.addEventListener('abort', () => watches.forEach((watch) => void watch.abort()), { once: true })

  /** A write that `close` interrupts keeps its own error, because it may have been applied. */
  const write = async <Result>(send: () => Promise<Result>): Promise<Result> => {
    if (closed.aborted) throw closedError()
    return await send()
  }
  const read = <Result>(send: () => Promise<Result>): Promise<Result> =>
    write(send).catch((error: unknown) => Promise.reject(closed.aborted ? closedError() : error))

  return {
    range: (prefix, signal, options) => read(() => kv.range(prefix, signal, options)),
    get: (key, signal) => read(() => kv.get(key, signal)),
    put: (key, value, options) => write(() => kv.put(key, value, options)),
    delete: (key, options) => write(() => kv.delete(key, options)),
    deletePrefix: (prefix, signal) => write(() => kv.deletePrefix(prefix, signal)),
    async *watch(prefix, after, signal, options) {
      validateWatchArguments(prefix, after, signal)
      if (closed.aborted) return
      const watch = new AbortController()
      const unlink = forwardAbort(signal, watch)
      watches.add(watch)
      try {
        yield* kv.watch(prefix, after, watch.signal, options)
      } finally {
        watches.delete(watch)
        unlink()
      }
    },
  }
}
