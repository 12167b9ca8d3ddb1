/** A value or an expected error that the caller must handle. I/O failures are thrown as `ClusterError` instead. */

export type Ok<T> = { readonly ok: true; readonly value: T }
export type Err<E> = { readonly ok: false; readonly error: E }
export type Result<T, E> = Ok<T> | Err<E>

export const ok = <T>(value: T): Ok<T> => ({ ok: true, value })
export const err = <E>(error: E): Err<E> => ({ ok: false, error })

/** The result with its value replaced; an error passes unchanged. */
export const map = <T, U, E>(result: Result<T, E>, change: (value: T) => U): Result<U, E> =>
  result.ok ? ok(change(result.value)) : result

/** The value of a result, or `fallback` for an error. */
export const valueOr = <T, const F>(result: Result<T, unknown>, fallback: F): T | F =>
  result.ok ? result.value : fallback
