/** The content of a running store without its log, for a backup. `restore.ts` makes a data directory of it. */
import { snapshotVersion } from '@cluster/kv-store'
import type { Replica } from './replica/replica.ts'
import { snapshotParts } from './replica/store-machine.ts'

/** The whole content of a store, for a backup. Writes go on while its parts are read. */
export type StoreDump = {
  /** The Raft index and term of the last applied entry when the dump was begun. */
  readonly index: number
  readonly term: number
  /** The version of the encoding of `parts`. */
  readonly version: number
  /** One consistent state, as of the first read. A part's buffer may be reused for the next part. */
  readonly parts: Iterable<Uint8Array>
}

export const dumpStore = ({ appliedIndex, appliedTerm, store, v3 }: Replica): StoreDump => ({
  index: appliedIndex,
  term: appliedTerm,
  version: snapshotVersion,
  parts: snapshotParts({ store, mvcc: v3.store }),
})
