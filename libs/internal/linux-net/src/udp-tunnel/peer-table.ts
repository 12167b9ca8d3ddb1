/**
 * Longest-prefix match from an address to a peer. Nested prefixes are flattened into disjoint ranges for a binary
 * search. The table consists of typed arrays, which are cheap to send to the worker thread.
 */

import type { UdpTunnelPeer } from '@cluster/net-state'
import { parseIp4 } from '@cluster/subnet'
import { ip4PrefixSize, parseNet4 } from '@cluster/subnet/internal'

/** A lookup table from overlay address ranges to peers. IPv4 addresses are unsigned 32-bit numbers. */
export type PeerTable = {
  /** The first address of each range, ascending, the first range beginning at 0. */
  readonly starts: Uint32Array
  /** For each address range, the index of the peer that owns it, or -1 for none. */
  readonly peers: Int32Array
  readonly publicIps: Uint32Array
  readonly ports: Uint16Array
  /** The public addresses, ascending. */
  readonly senders: Uint32Array
}

/** The first peer with an invalid subnet or address, if any. */
export const findInvalidPeer = (peers: readonly UdpTunnelPeer[]): UdpTunnelPeer | undefined =>
  peers.find(({ subnet, publicIp }) => parseNet4(subnet) === undefined || parseIp4(publicIp) === undefined)

/** Builds the table from peers that `findInvalidPeer` has validated. If a subnet appears twice, the last peer wins. */
export function buildPeerTable(peers: readonly UdpTunnelPeer[], defaultPort: number): PeerTable {
  const prefixes = peers.flatMap(({ subnet }, peer) => {
    const prefix = parseNet4(subnet)
    return prefix === undefined ? [] : [{ ...prefix, peer }]
  })
  // Sort enclosing prefixes first, so that the stack always holds the prefixes that contain the current address.
  prefixes.sort((one, other) => one.ip - other.ip || one.length - other.length)
  const ranges: { start: number; peer: number }[] = [{ start: 0, peer: -1 }]
  const begin = (start: number, peer: number): void => {
    const last = ranges.at(-1)
    if (last?.start === start) last.peer = peer
    else ranges.push({ start, peer })
  }
  const open: { end: number; peer: number }[] = []
  const closeUntil = (place: number): void => {
    for (let inner = open.at(-1); inner !== undefined && inner.end <= place; inner = open.at(-1)) {
      open.pop()
      begin(inner.end, open.at(-1)?.peer ?? -1)
    }
  }
  for (const { ip: first, length, peer } of prefixes) {
    closeUntil(first)
    begin(first, peer)
    open.push({ end: first + ip4PrefixSize(length), peer })
  }
  closeUntil(2 ** 32)
  const inSpace = ranges.filter(({ start }) => start < 2 ** 32)
  const publicIps = Uint32Array.from(peers, ({ publicIp }) => parseIp4(publicIp) ?? 0)
  return {
    starts: Uint32Array.from(inSpace, ({ start }) => start),
    peers: Int32Array.from(inSpace, ({ peer }) => peer),
    publicIps,
    ports: Uint16Array.from(peers, ({ port = defaultPort }) => port),
    senders: publicIps.slice().sort(),
  }
}

/** The index of the peer whose subnet contains this overlay address, or -1. Allocates nothing. */
export function lookUpPeer({ starts, peers }: PeerTable, address: number): number {
  return peers[lastAtMost(starts, address)] ?? -1
}

/** Whether any peer has this public address. */
export function isPeerPublicIp({ senders }: PeerTable, address: number): boolean {
  return senders[lastAtMost(senders, address)] === address
}

/** Binary search: the index of the last value that is at most `wanted`, or 0 if there is none. */
function lastAtMost(ascending: Uint32Array, wanted: number): number {
  let low = 0
  let high = ascending.length - 1
  while (low < high) {
    const middle = (low + high + 1) >>> 1
    if ((ascending[middle] ?? 0) <= wanted) low = middle
    else high = middle - 1
  }
  return low
}
