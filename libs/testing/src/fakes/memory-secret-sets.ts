/** A machine's directories of `${FLEET_SECRETS}`, in memory. */
import type { SecretSetStorage } from '@cluster/fleet'

export type MemorySecretSets = SecretSetStorage & {
  /** The values of each set that the machine has, by its SHA-256. */
  readonly sets: Map<string, ReadonlyMap<string, Uint8Array>>
  /** While true, every write is refused. */
  isOnDisk: boolean
}

/** Creates a storage without secrets. */
export function createMemorySecretSets(): MemorySecretSets {
  const storage: MemorySecretSets = {
    sets: new Map(),
    isOnDisk: false,
    list: async () => [...storage.sets.keys()],
    read: async (sha256) => storage.sets.get(sha256) ?? new Map(),
    async write(sha256, values) {
      if (storage.isOnDisk) throw new Error('/run/fleet/secrets is not on ramfs or tmpfs')
      storage.sets.set(sha256, values)
    },
    remove: async (sha256) => void storage.sets.delete(sha256),
  }
  return storage
}
