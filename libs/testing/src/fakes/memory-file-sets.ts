/** A machine's directories of `${FLEET_FILES}`, in memory. */
import type { FileSetStorage } from '@cluster/fleet'

export type MemoryFileSets = FileSetStorage & {
  /** The entries of each set that the machine has, by its SHA-256. */
  readonly sets: Map<string, Parameters<FileSetStorage['write']>[1]>
  /** While true, every write fails. */
  isFull: boolean
}

/** Creates a storage without files. */
export function createMemoryFileSets(): MemoryFileSets {
  const storage: MemoryFileSets = {
    sets: new Map(),
    isFull: false,
    list: async () => [...storage.sets.keys()],
    has: async (sha256) => storage.sets.has(sha256),
    async write(sha256, entries) {
      if (storage.isFull) throw new Error('ENOSPC: no space left on device')
      storage.sets.set(sha256, entries)
    },
    remove: async (sha256) => void storage.sets.delete(sha256),
  }
  return storage
}
