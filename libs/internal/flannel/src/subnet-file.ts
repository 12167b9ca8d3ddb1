/** Access to this machine's subnet file (`subnet.env`). `@cluster/subnet` renders and parses its text. */
export type SubnetFile = {
  /** The whole text; `undefined` when there is no such file. Throws when it cannot be read. */
  readonly read: (signal?: AbortSignal) => Promise<string | undefined>
  /** Replaces the file atomically, and creates its directory if needed. Throws on failure. */
  readonly write: (text: string, signal?: AbortSignal) => Promise<void>
  /** Removes the file, if it exists. Only `removeOverlay` calls this. */
  readonly remove: () => Promise<void>
}

/** A subnet file in memory, for tests and for an overlay whose subnet no other program reads. */
export function createMemorySubnetFile(text?: string): SubnetFile & {
  /** The current content; `undefined` if the file does not exist. */
  readonly text: () => string | undefined
} {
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
