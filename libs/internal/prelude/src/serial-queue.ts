/** Returns a function that runs tasks one after the other. A task that fails does not hold up the next. */
export function createSerialQueue() {
  let last: Promise<unknown> = Promise.resolve()
  return <Value>(task: () => Value | Promise<Value>): Promise<Value> => {
    const result = last.then(task)
    last = result.catch(() => undefined)
    return result
  }
}

/** Like {@link createSerialQueue}, with one queue for each key. A key without tasks takes no memory. */
export function createKeyedSerialQueue() {
  const lasts = new Map<string, Promise<unknown>>()
  return <Value>(key: string, task: () => Promise<Value>): Promise<Value> => {
    const result = (lasts.get(key) ?? Promise.resolve()).then(task)
    const last: Promise<unknown> = result
      .catch(() => undefined)
      .then(() => lasts.get(key) === last && lasts.delete(key))
    lasts.set(key, last)
    return result
  }
}

/** Runs the task once at a time. All calls during a run share the next run, so no result is older than its call. */
export function coalesceCalls<Value>(task: () => Promise<Value>): () => Promise<Value> {
  const enqueue = createSerialQueue()
  let next: Promise<Value> | undefined
  return () => {
    next ??= enqueue(() => {
      next = undefined
      return task()
    })
    return next
  }
}
