/** Where the subnet file of this machine is kept. `@cluster/subnet` writes and reads its text. */
export type SubnetFile = {
  /** The whole text; `undefined` when there is no such file. Throws when it cannot be read. */
  readonly read: (signal?: AbortSignal) => Promise<string | undefined>
  /** Replaces the file in one step, making its directory. Throws when it cannot. */
  readonly write: (text: string, signal?: AbortSignal) => Promise<void>
  /** Removes the file, if it exists. Only `cleanup` calls this. */
  readonly remove: () => Promise<void>
}

/** A subnet file in memory, for tests and for an overlay whose subnet no other program reads. */
export function createMemorySubnetFile(text?: string): SubnetFile & { readonly text: () => string | undefined } {
  let current = text
  return {
    text: () => current,
    read: async () => current,
    write: async (next) => {
      current = next
    },
    remove: async () => {
      current = undefined
    },
  }
}
