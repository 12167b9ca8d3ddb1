import { ClusterError, createArgumentChecker, isClusterError } from '@cluster/prelude'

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
  /** An argument of a function for subnets is missing, unknown or has the wrong type; the message names it. */
  | 'subnet/invalid-argument'
  /** The store has another network or subnet length than the caller asked for. Nothing was written. */
  | 'subnet/config-mismatch'
  /** The call did not finish within `timeoutMs`. `cause` is the store's last error, if there was one. */
  | 'subnet/timeout'
  /** The store refused a request, or was closed. `cause` is its error. */
  | 'subnet/refused'
  /** The caller's signal ended the call, or the caller closed or released the lease. */
  | 'subnet/aborted'
  /** Another host has the subnet, or the lease could not be renewed in time. */
  | 'subnet/lease-lost'

/** The error of this package. Recognise it with `isSubnetError`, and by its code. */
export class SubnetError extends ClusterError<SubnetErrorCode> {
  override readonly name = 'SubnetError'
}

/** Whether `error` is a `SubnetError`. */
export const isSubnetError = (error: unknown): error is SubnetError =>
  isClusterError(error) && error.code.startsWith('subnet/')

export const validate = createArgumentChecker((message) => new SubnetError('subnet/invalid-argument', message))
