/** Whether `await` would wait for the value. Callbacks that must be synchronous are checked with it. */
export const isPromiseLike = (value: unknown): value is PromiseLike<unknown> =>
  typeof value === 'object' && value !== null && 'then' in value && typeof value.then === 'function'
