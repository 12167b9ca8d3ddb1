import type { FleetAuthority, FleetJoinToken, RouteInput, RouteResponseBody, Routes } from '@cluster/fleet-api'

/** The CA and the backups of a member. A refusal is a `ClusterError` whose code begins with `trust/`. */
export type AuthorityPort = {
  /** The ID of this member. */
  readonly machine: string
  /** The CA's fingerprint, the state of a rotation, and the machines' certificates. */
  readonly status: (signal: AbortSignal) => Promise<FleetAuthority>
  /** The join tokens, without their secrets. */
  readonly listTokens: () => Promise<readonly FleetJoinToken[]>
  /** Creates a join token. Its text is returned only here. */
  readonly createToken: (
    request: RouteInput<Routes['createJoinToken']>,
  ) => Promise<RouteResponseBody<Routes['createJoinToken']>>
  /** Returns whether the token existed. */
  readonly cancelToken: (id: string) => Promise<boolean>
  /** Rejects if this member cannot use the CA. */
  readonly checkKey: () => Promise<unknown>
  /** Returns false if no machine has had that ID. */
  readonly revoke: (machine: string, keep: 'nothing' | 'identity') => Promise<boolean>
  /** Makes every certificate due for renewal now. */
  readonly renewAll: () => Promise<void>
  /** Returns the fingerprint of the new CA. */
  readonly beginRotation: () => Promise<string>
  /** The content of a backup file, which is made while it is read. */
  readonly createBackup: () => Promise<AsyncIterable<Uint8Array>>
  /** Returns the path of the file. */
  readonly saveBackup: () => Promise<string>
  /** The age identities that decrypt the cluster's backups, one on each line. */
  readonly backupKey: () => Promise<string>
  /** Adds a key for later backups. Returns it, and the earlier keys on the following lines. */
  readonly replaceBackupKey: () => Promise<string>
}
