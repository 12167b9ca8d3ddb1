/** The external interface, which connects this machine to the others. The caller supplies a function that finds it. */

/** Addresses as `ip` prints them: `10.78.0.11`. */
export type ExternalInterface = {
  /** Name of the link: `eth0`. */
  readonly device: string
  /** MTU of the link in bytes. */
  readonly mtu: number
  /** The local address: the source of vxlan packets, and the address that udp binds. */
  readonly interfaceAddress: string
  /** The address at which peers reach this machine (the lease's `PublicIP`). Behind NAT it is not the local one. */
  readonly publicIp: string
}

/**
 * Finds the external interface. Called repeatedly at the start until it succeeds, and whenever the interface changes.
 * @throws ClusterError if there is none
 */
export type ExternalInterfaceFinder = (signal: AbortSignal) => Promise<ExternalInterface>
