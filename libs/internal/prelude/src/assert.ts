/** A broken invariant, which is a bug. Do not catch it: the process must exit. */
export class InvariantError extends Error {
  override readonly name = 'InvariantError'
}

/**
 * Checks an invariant.
 * @throws InvariantError
 */
export function assert(condition: unknown, whatMustHold: string): asserts condition {
  if (!condition) throw new InvariantError(`invariant broken: ${whatMustHold}`)
}
