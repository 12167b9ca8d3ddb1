import { ClusterError } from '@cluster/prelude'

/** Errors for undecodable input and for exceeded capacity. */
export type KvStoreErrorCode =
  /** A command or a snapshot has a format version that this program does not know. */
  | 'kv-store/unknown-version'
  /** The bytes are not a valid command. */
  | 'kv-store/invalid-command'
  /** The snapshot is corrupt, incomplete, or its parts are out of order. */
  | 'kv-store/invalid-snapshot'
  /** The store has reached its capacity: 64 GiB of names and values, or 2³² nodes. */
  | 'kv-store/full'

/** An internal failure of the store, as opposed to a `StoreErrorResult`, which is a normal answer to a client. */
export class KvStoreError extends ClusterError<KvStoreErrorCode> {
  override readonly name = 'KvStoreError'
}
