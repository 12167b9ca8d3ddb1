/** The one way in which everything that a library opens is closed: docs/libraries.md, "Closing handles". */
/// <reference lib="esnext.disposable" preserve="true" />

/**
 * An open resource, such as a store, a client, a server or a lease. `await using` calls `close` without arguments.
 *
 * @typeParam Arguments the optional arguments of `close`, such as a server's grace period
 */
export interface Handle<Arguments extends readonly unknown[] = []> extends AsyncDisposable {
  /** Releases the resource. Later calls return the promise of the first call, and ignore their arguments. */
  readonly close: (...args: Arguments) => Promise<void>
}

/** A {@link Handle} of a synchronous library. Both `using` and `await using` call `close`. */
export interface SyncHandle extends Disposable {
  /** Releases the resource. Later calls do nothing. */
  close(): void
}

/** Creates a handle that calls `release` at most once. Spread it into the object that owns the resource. */
export function createHandle<Argument = never>(
  release: (argument?: Argument) => void | PromiseLike<void>,
): Handle<[argument?: Argument]> {
  let closed: Promise<void> | undefined
  const close = (argument?: Argument): Promise<void> => {
    if (closed !== undefined) return closed
    // `closed` is set before `release` runs, because an abort listener that it triggers may call `close` again.
    let settle: (outcome: Promise<void>) => void = () => undefined
    closed = new Promise((resolve) => {
      settle = resolve
    })
    settle((async () => release(argument))())
    return closed
  }
  return { close, [Symbol.asyncDispose]: () => close() }
}
