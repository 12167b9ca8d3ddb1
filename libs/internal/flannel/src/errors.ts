import { ClusterError } from '@cluster/prelude'

/** Fatal errors of the overlay. Each one ends `run`; the caller reports it and exits with status 1. */
export type FlannelErrorCode =
  /** An option is invalid. */
  | 'flannel/bad-option'
  /** `Backend.Type` is unknown or not supported by this program. */
  | 'flannel/unknown-backend'
  /** The backend does not work with this configuration or on this machine: host-gw behind NAT, udp without TUN. */
  | 'flannel/unusable-backend'
  /** No interface towards the other machines was found in time. */
  | 'flannel/no-external-interface'
  /** `Network` overlaps a local link or contains the address of the store. */
  | 'flannel/network-overlaps'
  /** A device with the overlay's name exists, but flanneld did not create it. */
  | 'flannel/foreign-device'
  /** All subnets from SubnetMin to SubnetMax are taken. */
  | 'flannel/out-of-subnets'
  /** The requested subnet overlaps the lease of another machine. */
  | 'flannel/lease-taken'
  /** Other machines won every race for a free subnet until the deadline. */
  | 'flannel/no-lease'
  /** The kernel rejected the initial setup, for lack of a capability or a module. */
  | 'flannel/kernel-refused'
  /** The subnet file cannot be read or written. */
  | 'flannel/subnet-file'
  /** Neither the store nor the subnet file names the network. */
  | 'flannel/unknown-network'
  /** The operation needs a lease, and this machine has none. */
  | 'flannel/not-running'
  /** No lease matches the requested peer. */
  | 'flannel/unknown-peer'

/** A failure of the overlay service. Recognise it by its code. */
export class FlannelError extends ClusterError<FlannelErrorCode> {
  override readonly name = 'FlannelError'
}

/** Why the overlay cannot work on this machine, and the remedy. */
export type ProblemWithHint = { readonly message: string; readonly hint: string }

/** Throws the problem, if there is one. */
export function throwIfProblem(code: FlannelErrorCode, problem: ProblemWithHint | undefined): void {
  if (problem !== undefined) throw new FlannelError(code, problem.message, { hint: problem.hint })
}
