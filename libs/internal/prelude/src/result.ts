/** A value or an expected error that the caller must handle. I/O failures are thrown as `ClusterError` instead. */

/** The successful case of a `Result`. */
export type Ok<T> = { readonly ok: true; readonly value: T }
/** The failed case of a `Result`. `error` says why. */
export type Err<E> = { readonly ok: false; readonly error: E }
/** A value, or an expected failure such as invalid input. Check `ok`, then read `value` or `error`. */
export type Result<T, E> = Ok<T> | Err<E>

/** Wraps a value in a successful `Result`. */
export const ok = <T>(value: T): Ok<T> => ({ ok: true, value })
/** Wraps an error in a failed `Result`. */
export const err = <E>(error: E): Err<E> => ({ ok: false, error })

/** The result with its value replaced; an error passes unchanged. */
export const map = <T, U, E>(result: Result<T, E>, change: (value: T) => U): Result<U, E> =>
  result.ok ? ok(change(result.value)) : result

/** The value of a result, or `fallback` for an error. */
export const valueOr = <T, const F>(result: Result<T, unknown>, fallback: F): T | F =>
  result.ok ? result.value : fallback

/** The result of `call`, or undefined if it throws. For callers to whom the reason of a failure makes no difference. */
export function tryOrUndefined<Value>(call: () => Value): Value | undefined {
  try {
    return call()
  } catch {
    return undefined
  }
}
