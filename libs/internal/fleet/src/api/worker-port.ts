/** A worker thread that runs `serveApiWorker`. A `Worker` of `node:worker_threads` is one. */
export type ApiWorker = {
  /** Sends a message to the thread. */
  postMessage(message: unknown): void
  /** Listens for the thread's messages, or for the error that has ended it. */
  on<Value>(event: 'message' | 'error', listener: (value: Value) => void): unknown
  /** Ends the thread, also in the middle of a computation. */
  terminate(): unknown
  /** Lets the process exit although the thread runs. */
  unref(): void
}
