/** Runs a computation to its end, and ignores its yields. */
export function runSync<T>(work: Generator<undefined, T, undefined>): T {
  for (;;) {
    const { done, value } = work.next()
    if (done) return value
  }
}
