import { ClusterError } from '@cluster/prelude'

export type PackageErrorCode =
  | 'package/no-node'
  | 'package/no-licence'
  | 'package/not-built'
  | 'package/no-dpkg'
  | 'package/not-fetched'

/** What keeps a package from being made. */
export class PackageError extends ClusterError<PackageErrorCode> {
  override readonly name = 'PackageError'
}
