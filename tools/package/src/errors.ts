import { ClusterError } from '@cluster/prelude'

export type PackageErrorCode =
  | 'package/no-node'
  | 'package/no-licence'
  | 'package/not-built'
  | 'package/no-dpkg'
  | 'package/not-fetched'

/** A failure to build the package. */
export class PackageError extends ClusterError<PackageErrorCode> {
  override readonly name = 'PackageError'
}
