/**
 * An abort signal that checks its condition whenever it is read. A timer is not enough for a deadline: a process that
 * wakes from a pause continues the interrupted code, its I/O callbacks and its older timers before that timer fires.
 */

/** @param poll returns the reason to abort, if there is one now */
export function createPollingAbortController(poll: () => unknown): AbortController {
  const controller = new AbortController()
  const { signal } = controller
  const inherited = (name: 'aborted' | 'reason'): unknown => Reflect.get(AbortSignal.prototype, name, signal)
  // Deno's `abort` reads `aborted` before it sets it, which must not poll and abort again.
  let isAborting = false
  const polled = (name: 'aborted' | 'reason'): unknown => {
    const reason = isAborting || inherited('aborted') ? undefined : poll()
    if (reason !== undefined) {
      isAborting = true
      controller.abort(reason)
    }
    return inherited(name)
  }
  Object.defineProperties(signal, {
    aborted: { get: () => polled('aborted') },
    reason: { get: () => polled('reason') },
    throwIfAborted: {
      value: () => {
        if (polled('aborted')) throw inherited('reason')
      },
    },
  })
  return controller
}

/** Aborts `controller` when `signal` fires, until the returned function is called. `AbortSignal.any` leaks on Node 20. */
export function forwardAbort(signal: AbortSignal | undefined, controller: AbortController): () => void {
  const abort = (): void => controller.abort(signal?.reason)
  if (signal?.aborted === true) abort()
  else signal?.addEventListener('abort', abort, { once: true })
  return () => signal?.removeEventListener('abort', abort)
}
