/** Splits long work into slices, so that heartbeats and everything else in the process do not have to wait. */
import { yieldToEventLoop } from '@cluster/prelude/system'

/** Work that says where it can be interrupted. Each `next` takes a few milliseconds; the last one has the result. */
export type Yielding<T> = Generator<undefined, T, undefined>

/** Does all of it without a pause. */
export function runSync<T>(work: Yielding<T>): T {
  for (;;) {
    const { done, value } = work.next()
    if (done) return value
  }
}

/** Does one slice after the other, and lets everything else that is due go first in between. */
export async function runYielding<T>(work: Yielding<T>): Promise<T> {
  for (;;) {
    const { done, value } = work.next()
    if (done) return value
    await yieldToEventLoop()
  }
}

/** The items, with an interruption after each `size` of them. */
export function* forEachYielding<T>(items: Iterable<T>, size: number, act: (item: T) => void): Yielding<void> {
  let count = 0
  for (const item of items) {
    act(item)
    if (++count % size === 0) yield
  }
}
