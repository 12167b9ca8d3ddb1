/** Lets one caller abort its wait without cancelling an operation that other callers share. */

import { abortedError } from '@cluster/kv/internal'

/** Waits for the promise, but rejects as soon as the signal aborts. @throws KvError `kv/aborted` */
export function unlessAborted<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return promise
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(abortedError())
    if (signal.aborted) onAbort()
    signal.addEventListener('abort', onAbort)
    void promise.then(resolve, reject).finally(() => signal.removeEventListener('abort', onAbort))
  })
}
