/** The options of the service. */

import type { Key, Kv } from '@cluster/kv'
import type { Kernel, OpenUdpTunnel } from '@cluster/net-state'
import {
  type Clock,
  type Logger,
  type Meter,
  type Random,
  silentLogger,
  silentMeter,
  systemClock,
  systemRandom,
} from '@cluster/prelude'
import type { LogMessageOverrides } from './events.ts'
import type { ExternalInterfaceFinder } from './external.ts'
import { createMemorySubnetFile, type SubnetFile } from './subnet-file.ts'

/** Operator settings. Brackets give the original flanneld's flag and default. */
export type FlannelConfig = {
  /** Masquerade (source NAT) packets that leave the overlay [`--ip-masq`, false]. */
  readonly masquerade?: boolean
  /** Add FORWARD rules that accept the overlay's packets [`--iptables-forward-rules`, true]. */
  readonly forward?: boolean
  /** How long before it expires the lease is renewed, 1 to 1439 [`--subnet-lease-renew-margin`, 60]. */
  readonly renewMarginMinutes?: number
  /** How often to observe the kernel in full, even without a change notification. Default 10 s. */
  readonly lookIntervalMs?: number
  /** How often to check the filter rules [`--iptables-resync`, 5 s]. */
  readonly filterIntervalMs?: number
  /**
   * The reaction when another machine has taken this machine's subnet: `stop` ends `run`, and `reallocate` acquires
   * another subnet. Default `stop`.
   */
  readonly onLeaseTaken?: 'stop' | 'reallocate'
  /** How long to wait for an external interface at the start. Default 60 s. */
  readonly externalDeadlineMs?: number
  /** How long to race with other machines for a free subnet. Default 2 min. */
  readonly acquireDeadlineMs?: number
  /** For the udp backend: accept packets only from peers, and only with a source in the peer's subnet. Default true. */
  readonly checkSources?: boolean
  /** IPv4 networks that may send into the overlay without a lease: `192.168.7.0/24`. Default none. */
  readonly allowFrom?: readonly string[]
}

/** The options of `createFlannel`: the store, the kernel, and the settings that flanneld takes as flags. */
export type FlannelOptions = {
  readonly kv: Kv
  /** The network's prefix in the store [`--etcd-prefix`, `/coreos.com/network`]; with `name`, its parent. */
  readonly prefix?: Key
  /** The network's name in multi-network mode; its keys are below `prefix/name`. */
  readonly name?: string | undefined
  readonly kernel: Kernel
  /** Opens the data plane of the udp backend. Without it, a network with that backend is refused. */
  readonly openUdpTunnel?: OpenUdpTunnel
  /** The file from which container runtimes read the subnet. Default: kept in memory. */
  readonly subnetFile?: SubnetFile | undefined
  readonly findExternal: ExternalInterfaceFinder
  /**
   * All IP addresses of this machine. If the lease in the subnet file has one of them, the machine keeps that subnet
   * when its external interface has changed between two runs.
   */
  readonly ownAddresses?: (() => readonly string[]) | undefined
  /**
   * The store's current IP addresses. A network or lease that contains one is rejected. Called at the start and at each
   * observation of the kernel; omit it for an embedded store.
   */
  readonly storeAddresses?: () => readonly string[]
  /** The etcd API version in use, so that hints in the log show the right `etcdctl` command. Default: v2. */
  readonly storeApi?: (() => 'v2' | 'v3') | undefined
  readonly messages?: LogMessageOverrides | undefined
  readonly config?: FlannelConfig
  /** The time source. By default, `clock` and `random` are those of the system. */
  readonly clock?: Clock | undefined
  readonly random?: Random | undefined
  /** By default, log lines (`log`) and metrics (`meter`) are discarded. */
  readonly log?: Logger | undefined
  readonly meter?: Meter | undefined
}

/** The options with all defaults filled in. */
export type FlannelDependencies = ReturnType<typeof withDefaultDependencies>

export const withDefaultDependencies = ({
  subnetFile = createMemorySubnetFile(),
  clock = systemClock,
  random = systemRandom,
  log = silentLogger,
  meter = silentMeter,
  ...options
}: FlannelOptions) => ({ ...options, subnetFile, clock, random, log, meter })
