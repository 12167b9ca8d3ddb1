/** The status types, which are also the JSON output of `flanneld status`. */

/** The start-up phase. It is `running` only after the first snapshot of all leases is in the kernel. */
export type FlannelPhase =
  | 'starting'
  | 'waiting-for-store'
  | 'waiting-for-config'
  | 'waiting-for-interface'
  | 'acquiring'
  | 'programming'
  | 'running'
  | 'stopped'

/** Another machine that has a lease in the network. */
export type PeerStatus = {
  /** `10.5.34.0/24` */
  readonly subnet: string
  readonly publicIp: string
  /** The `BackendType` in the peer's lease; empty for udp and alloc. */
  readonly backendType: string
  /** How packets reach the peer: through the tunnel, by a direct route, or not at all (see `reason`). */
  readonly path: 'tunnel' | 'direct' | 'none'
  /** Why there is no path: for example a different backend, invalid data, or an overlap with a local link. */
  readonly reason?: string | undefined
  /** Seconds since this daemon last read the lease or saw it change. */
  readonly lastSeenSeconds: number
  /** Seconds until the peer's lease expires; absent for a reservation (a lease without a TTL). */
  readonly expiresInSeconds?: number | undefined
}

/** The state of this machine's overlay: its phase, its lease and its peers. A field is absent until it is known. */
export type FlannelStatus = {
  readonly phase: FlannelPhase
  /** Whether containers of this machine can reach those of others now, as far as this daemon knows. */
  readonly ready: boolean
  /** Name of the network in multi-network mode. */
  readonly name?: string | undefined
  /** `10.5.0.0/16` */
  readonly network?: string | undefined
  /** The backend type (such as `vxlan`), as written in the network configuration. */
  readonly backend?: string | undefined
  /** The tunnel device, where the backend has one. */
  readonly device?: string | undefined
  readonly external?: { readonly device: string; readonly mtu: number; readonly interfaceAddress: string }
  readonly publicIp?: string | undefined
  /** The MTU that containers must use. */
  readonly mtu?: number | undefined
  readonly lease?: {
    readonly subnet: string
    readonly key: string
    /** Seconds until our lease expires; absent without a TTL. Negative if it expired while the store is unreachable. */
    readonly expiresInSeconds?: number | undefined
    readonly renewsInSeconds?: number | undefined
  }
  readonly store: { readonly reachable: boolean; readonly unreachableSeconds?: number | undefined }
  readonly kernel: {
    /** Seconds since the kernel state was last observed in full. */
    readonly lastLookSeconds?: number | undefined
    /** The number of kernel objects, such as routes, that flanneld restored after another program changed them. */
    readonly repairs: number
    /** The commands that the kernel currently rejects, each with its reason. */
    readonly failures: readonly string[]
  }
  readonly peers: readonly PeerStatus[]
  /** Packets that the udp data plane dropped, by reason. */
  readonly drops?: Readonly<Record<string, number>> | undefined
  /** Warnings for the operator: invalid keys, a configuration that needs a restart, a duplicate public address. */
  readonly problems: readonly string[]
}
