import { ClusterError } from '@cluster/prelude'

/** The reasons why acquiring a subnet lease in the store can fail. */
export type AllocationErrorCode =
  /** Every subnet of the network, or between SubnetMin and SubnetMax, is taken. */
  | 'subnet/out-of-subnets'
  /** Another machine took the chosen subnet first, in every attempt. */
  | 'subnet/max-retries'
  /** The one subnet that was asked for belongs to another machine. */
  | 'subnet/taken'
  /** A store did not answer, and the policy does not try again. */
  | 'subnet/no-answer'

/** The codes of `SubnetError`. */
export type SubnetErrorCode =
  | AllocationErrorCode
  /** The network is invalid, or the prefix length does not fit it. */
  | 'subnet/bad-network'

/** A failed subnet allocation. `allocateSubnets` throws it; `continueAllocation` returns the same codes as data. */
export class SubnetError extends ClusterError<SubnetErrorCode> {
  override readonly name = 'SubnetError'
}
