/** The fields of an IPv4 packet (RFC 791) that a tunnel looks at, read in place. */
import type { UdpTunnelDropReason } from '@cluster/net-state'

export const protocolIcmp = 1
export const protocolTcp = 6
export const protocolUdp = 17

/** The minimum size of an IPv4 header. */
export const ipHeaderBytesMin = 20

export const readIpHeaderLength = (view: DataView, at: number): number => (view.getUint8(at) & 0x0f) * 4
export const readIpTotalLength = (view: DataView, at: number): number => view.getUint16(at + 2)
export const readIpProtocol = (view: DataView, at: number): number => view.getUint8(at + 9)
export const readIpSource = (view: DataView, at: number): number => view.getUint32(at + 12)
export const readIpDestination = (view: DataView, at: number): number => view.getUint32(at + 16)
/** Flags and offset: 0x4000 do not fragment, 0x2000 more fragments, the rest an offset in units of 8 bytes. */
export const readIpFragmentField = (view: DataView, at: number): number => view.getUint16(at + 6)

/** The drop reason of an invalid IPv4 packet; `undefined` for a valid one, whose header is then within bounds. */
export function packetDropReason(view: DataView, at: number, length: number): UdpTunnelDropReason | undefined {
  if (length < ipHeaderBytesMin) return 'truncated'
  if (view.getUint8(at) >>> 4 !== 4) return 'not-ipv4'
  const headerBytes = readIpHeaderLength(view, at)
  const totalBytes = readIpTotalLength(view, at)
  if (headerBytes < ipHeaderBytesMin || totalBytes < headerBytes) return 'not-ipv4'
  return totalBytes > length ? 'truncated' : undefined
}
