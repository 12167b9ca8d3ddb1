/** Resolves in a later turn of the event loop, after pending I/O, in Node and in browsers. */
export const yieldToEventLoop = (): Promise<void> =>
  new Promise((resolve) => {
    if (typeof setImmediate === 'function') return void setImmediate(resolve)
    // Browsers delay nested `setTimeout` calls by 4 ms, and by a second in a background tab; a message is not delayed.
    const { port1, port2 } = new MessageChannel()
    const done = (): void => {
      port1.close()
      resolve()
    }
    Object.assign(port1, { onmessage: done })
    port2.postMessage(undefined)
  })
