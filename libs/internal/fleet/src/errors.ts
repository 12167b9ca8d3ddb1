import { ClusterError } from '@cluster/prelude'

/** The codes of `FleetError`. */
export type FleetErrorCode =
  /** Another live machine uses the same machine ID. */
  | 'fleet/machine-id-in-use'
  /** The registry has a key with this machine's ID, which may be from an earlier run. */
  | 'fleet/machine-key-exists'
  /** The unit's object or text in the registry cannot be decoded. */
  | 'fleet/unreadable-unit'
  /** The key of an application cannot be decoded. */
  | 'fleet/unreadable-application'
  /** The record of the cluster's key, or an index of secrets, cannot be decoded. */
  | 'fleet/unreadable-secrets'
  /** The files of a unit are missing or damaged in the store, or cannot be written. */
  | 'fleet/unit-files'
  /** A disk has no room for a large file, or does not take it. */
  | 'fleet/no-space'
  /** The secrets of a unit cannot be opened or kept on this machine. */
  | 'fleet/unit-secrets'
  /** The leader has not granted the secrets of a unit to this machine. */
  | 'fleet/secret-withheld'
  /** A listener would be open to the network. */
  | 'fleet/insecure-listener'
  /** The checkpoint file cannot be read or written. */
  | 'fleet/local-record'
  /** The store's members do not report their status. */
  | 'fleet/silent-store'
  /** This member cannot make a backup now. */
  | 'fleet/backup-failed'
  /** The users and their sessions would not fit into one value of the registry. */
  | 'fleet/too-many-users'
  /** A stream to a machine cannot be opened, or has broken off. */
  | 'fleet/stream'
  /** The target store of a migration is already used by a cluster. */
  | 'fleet/store-in-use'
  /** The migration could not copy all keys. The old store is unchanged. */
  | 'fleet/migration-failed'

/** A failure of the fleet service itself; the store's and systemd's failures keep their own codes. */
export class FleetError extends ClusterError<FleetErrorCode> {
  override readonly name = 'FleetError'
}
