import { ClusterError } from '@cluster/prelude'

export type PackageErrorCode =
  | 'package/no-node'
  | 'package/no-licence'
  | 'package/not-built'
  | 'package/no-program'
  | 'package/bad-key'
  | 'package/bad-url'
  | 'package/not-fetched'

/** A failure to build the package. */
export class PackageError extends ClusterError<PackageErrorCode> {
  override readonly name = 'PackageError'
}
