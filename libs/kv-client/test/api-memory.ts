/** A record of the API that a store was last used by, in memory. */
export function memoryOf(text?: string) {
  let kept = text
  const write = async (next: string): Promise<void> => {
    kept = next
  }
  return { path: '/run/api', read: async () => kept, write, kept: () => kept }
}
