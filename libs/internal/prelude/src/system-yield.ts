let pendingYields = 0

/** Resolves in a later turn of the event loop, after pending I/O, in Node and in browsers. */
export function yieldToEventLoop(): Promise<void> {
  pendingYields++
  return new Promise((resolve) =>
    inNextTurn(() => {
      pendingYields--
      resolve()
    }),
  )
}

/**
 * Resolves when no code of this thread waits in {@link yieldToEventLoop}, so that a virtual clock can stand still during
 * a long computation.
 */
export async function waitForPendingYields(): Promise<void> {
  while (pendingYields > 0) await new Promise<void>(inNextTurn)
}

function inNextTurn(callback: () => void): void {
  if (typeof setImmediate === 'function') return void setImmediate(callback)
  // Browsers delay nested `setTimeout` calls by 4 ms, and by a second in a background tab; a message is not delayed.
  const { port1, port2 } = new MessageChannel()
  const done = (): void => {
    port1.close()
    callback()
  }
  Object.assign(port1, { onmessage: done })
  port2.postMessage(undefined)
}
