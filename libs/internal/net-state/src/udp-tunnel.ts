/**
 * The interface of the udp backend's data plane: a TUN device whose packets are sent as the payload of UDP datagrams,
 * one each. Types only, so that a service can fake it. Rules: docs/rules/flannel.md §7.1.
 */
import type { Handle } from '@cluster/prelude'

/** A peer: packets for `subnet` are sent to `publicIp`, and packets from `subnet` are accepted only from it. */
export type UdpTunnelPeer = {
  /** The peer's overlay subnet: '10.5.34.0/24'. If subnets overlap, the longest prefix match wins. */
  readonly subnet: string
  /** '10.78.0.2', where the peer's datagrams come from and ours go to. */
  readonly publicIp: string
  /** The peer's UDP port. Default: the local port, because all machines of a network use the same one. */
  readonly port?: number
}

/** Why a packet or datagram was not passed on. */
export type UdpTunnelDropReason =
  /** The packet is shorter than 20 bytes, or than the length in its header. */
  | 'truncated'
  /** The packet is not IPv4, or its header is invalid. */
  | 'not-ipv4'
  /** The packet's TTL has expired. */
  | 'ttl-expired'
  /** An outgoing packet matches no peer. It is answered with ICMP "net unreachable" where that is allowed. */
  | 'no-route'
  /** The sender is not a known peer. */
  | 'unknown-sender'
  /** The sender is a peer, but the inner source address is outside its subnets. */
  | 'foreign-source'
  /** The kernel's queue stayed full for longer than the tunnel waits. */
  | 'queue-full'
  /** The kernel rejected the packet, for example for lack of a route, by a firewall rule, or as larger than the MTU. */
  | 'refused'

/** Counters since the tunnel was opened. They count overlay packets and their bytes, including headers. */
export type UdpTunnelCounters = {
  readonly sentPackets: number
  readonly sentBytes: number
  readonly receivedPackets: number
  readonly receivedBytes: number
  /** ICMP "net unreachable" messages sent to local senders. */
  readonly unreachableAnswers: number
  readonly drops: Readonly<Record<UdpTunnelDropReason, number>>
  /** The numbers of system calls. Dividing the packet counts by them gives the batch sizes. */
  readonly deviceReads: number
  readonly deviceWrites: number
  readonly socketReads: number
  readonly socketWrites: number
}

/** The running data plane of the udp backend. `close` removes the device and its routes. */
export type UdpTunnel = Handle & {
  /** The name that the kernel assigned, such as 'flannel0'. The caller sets its address, MTU, state and routes. */
  readonly device: string
  /** The port that the socket is bound to; the one asked for, or the kernel's choice for 0. */
  readonly port: number
  /**
   * Replaces all peers, with effect from the next burst of packets. Throws `linux-net/bad-tunnel-peer` for an invalid
   * subnet or address.
   */
  readonly setPeers: (peers: readonly UdpTunnelPeer[]) => void
  /** The packets that were forwarded and dropped since the tunnel was opened. */
  readonly counters: () => UdpTunnelCounters
  /** Resolves with the error if the data plane stops unexpectedly; never after `close`. */
  readonly failed: Promise<Error>
}

/** The options of `openUdpTunnel`. `bind` is the local UDP address; port 0 picks a free port. */
export type UdpTunnelOptions = {
  /** The device's name or pattern, default 'flannel%d'. */
  readonly name?: string
  /** The device's own address, '10.5.34.0': the source of "net unreachable" answers. */
  readonly address: string
  readonly bind: { readonly address: string; readonly port: number }
  readonly peers?: readonly UdpTunnelPeer[]
  /** Whether datagrams must come from a peer and carry a source in its subnet; default true. */
  readonly isSenderChecked?: boolean
  /**
   * Whether to use GSO and GRO, which move up to 64 KiB of packets at once. Default true; false costs one
   * system call for each packet.
   */
  readonly isBundling?: boolean
}

/** Opens the UDP tunnel. The application supplies this function, because only it knows the worker thread's file. */
export type OpenUdpTunnel = (options: UdpTunnelOptions) => Promise<UdpTunnel>
