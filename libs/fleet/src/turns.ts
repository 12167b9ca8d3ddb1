/** Returns a function that runs the work for one key one after the other, and that for different keys side by side. */
export function createTurns() {
  const queues = new Map<string, Promise<unknown>>()
  return <Value>(key: string, work: () => Promise<Value>): Promise<Value> => {
    const turn = (queues.get(key) ?? Promise.resolve()).then(work)
    const over: Promise<unknown> = turn
      .catch(() => undefined)
      .then(() => queues.get(key) === over && queues.delete(key))
    queues.set(key, over)
    return turn
  }
}
