/** What a machine needs to keep large files, and what its parts share. */
import type { Clock, Random } from '@cluster/prelude'
import type { FleetEvents } from '../events.ts'
import type { ObservedCluster } from '../observed-cluster.ts'
import type { ClusterView } from '../registry/cluster-view.ts'
import type { Registry } from '../registry/registry.ts'

/** A machine's copies of large files, by SHA-256. They outlive a reboot. */
export type LargeFileStorage = {
  /** The hashes of all complete copies. */
  readonly list: () => Promise<readonly string[]>
  /** The free space of the disk. */
  readonly freeBytes: () => Promise<number>
  /** The size of a copy that has its hash; `undefined` if there is none. A damaged copy is deleted. */
  readonly verify: (sha256: string) => Promise<number | undefined>
  /** Reads a range, in chunks of at most `chunkBytes`. A chunk is valid only until the next is asked for. */
  readonly read: (sha256: string, offset: number, lengthBytes: number, chunkBytes?: number) => AsyncIterable<Uint8Array>
  /** Begins a copy. Calls of the writer do not overlap, and `discard` is the last. */
  readonly create: () => Promise<{
    /** The caller may reuse `bytes` afterwards. */
    readonly append: (bytes: Uint8Array) => Promise<void>
    /** Stores the copy durably if it has this hash, and returns whether it has. */
    readonly commit: (sha256: string) => Promise<boolean>
    /** Deletes what was not committed. */
    readonly discard: () => Promise<void>
  }>
  /** Deletes a copy, if there is one. */
  readonly remove: (sha256: string) => Promise<void>
}

/** How a machine takes part in keeping the files above 1 MiB. */
export type LargeFileOptions = {
  readonly storage: LargeFileStorage
  /** The way to the other members. Absent on a single machine. */
  readonly peers?:
    | {
        /** The URLs of their ports for joins. */
        readonly list: () => Promise<readonly string[]>
        /** Sends a GET with this machine's certificate. Leaving the loop over `body` closes the connection. */
        readonly get: (
          url: string,
          headers: readonly (readonly [string, string])[],
          signal: AbortSignal,
        ) => Promise<{ readonly status: number; readonly body: AsyncIterable<Uint8Array> }>
      }
    | undefined
  /** Absent on an agent. */
  readonly member?:
    | {
        /** The machine IDs of all members, with this one. */
        readonly listMembers: () => Promise<readonly string[]>
        /** The most that the large files of all applications may have together. */
        readonly quotaBytes: number
      }
    | undefined
}

export type LargeFileContext = LargeFileOptions & {
  readonly machine: string
  readonly registry: Registry
  readonly observed: Pick<ObservedCluster, 'onChange'>
  /** A view with all records, which may lag; `undefined` until the store has been read. */
  readonly currentView: (signal: AbortSignal) => Promise<ClusterView | undefined>
  readonly events: FleetEvents
  readonly clock: Clock
  readonly random: Random
}

export type MemberContext = LargeFileContext & { readonly member: NonNullable<LargeFileOptions['member']> }

/** A large file, as a revision and its record name it. */
export type LargeFileId = { readonly sha256: string; readonly sizeBytes: number }
