/** Lets long computations yield to the event loop, so that they do not delay heartbeats and requests. */
import { yieldToEventLoop } from '@cluster/prelude'

/** A computation that yields every few milliseconds, and returns its result at the end. */
export type YieldingComputation<T> = Generator<undefined, T, undefined>

/** Runs the computation, and lets the event loop run at each yield. It is abandoned when the signal fires. */
export async function runYielding<T>(work: YieldingComputation<T>, signal?: AbortSignal): Promise<T> {
  for (;;) {
    const { done, value } = work.next()
    if (done) return value
    await yieldToEventLoop()
    signal?.throwIfAborted()
  }
}

/** Calls `act` for each item, and yields after every `size` items. A costly item counts as `weightOf` items. */
export function* forEachYielding<T>(
  items: Iterable<T>,
  size: number,
  act: (item: T) => void,
  weightOf: (item: T) => number = () => 1,
): YieldingComputation<void> {
  let count = 0
  for (const item of items) {
    act(item)
    count += weightOf(item)
    if (count < size) continue
    count = 0
    yield
  }
}

/** The weight of decoding an entry of the store, for {@link forEachYielding}. */
export const entryWeight = (entry: { readonly value: string } | undefined): number =>
  1 + Math.floor((entry?.value.length ?? 0) / 512)
