import type { Clock } from '@cluster/prelude'

/** Wraps `read`, so that calls within `ms` of a read return its value again. */
export function cachedFor<Value>(ms: number, clock: Clock, read: () => Value): () => Value {
  let last: { readonly value: Value; readonly atMs: number } | undefined
  return () => {
    if (last === undefined || clock.monotonicMs() - last.atMs >= ms) last = { value: read(), atMs: clock.monotonicMs() }
    return last.value
  }
}
