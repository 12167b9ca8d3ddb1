/** Returns a function that runs tasks one after the other. A task that fails does not hold up the next. */
export function createSerialQueue() {
  let last: Promise<unknown> = Promise.resolve()
  return <Value>(task: () => Promise<Value>): Promise<Value> => {
    const result = last.then(task)
    last = result.catch(() => undefined)
    return result
  }
}
