/** As many writes at once as keep a store busy. */
const concurrency = 64

/** Calls `act` for each item, several at a time. */
export async function forEachConcurrently<Item>(
  items: Iterable<Item>,
  act: (item: Item) => Promise<void>,
): Promise<void> {
  const rest = [...items].values()
  const worker = async (): Promise<void> => {
    for (const item of rest) await act(item)
  }
  await Promise.all(Array.from({ length: concurrency }, worker))
}
