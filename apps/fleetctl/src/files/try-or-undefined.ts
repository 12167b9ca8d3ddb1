/** Returns the result of `call`, or `undefined` if it throws. */
export function tryOrUndefined<Value>(call: () => Value): Value | undefined {
  try {
    return call()
  } catch {
    return undefined
  }
}
