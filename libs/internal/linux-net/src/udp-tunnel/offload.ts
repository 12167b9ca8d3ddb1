/**
 * `struct virtio_net_hdr` (linux/virtio_net.h), which precedes each packet of a device opened with IFF_VNET_HDR. It
 * says which checksum is incomplete and where to split a GSO packet. It is in host byte order; all supported hosts are
 * little-endian.
 */

/** The size of `struct virtio_net_hdr`. */
export const vnetHeaderBytes = 10

const needsChecksum = 1
/** `gso_type` without its ECN bit. */
export const gsoType = { none: 0, tcp: 1, udp: 5 } as const
const ecnBit = 0x80

/** Whether the TCP or UDP checksum is partial: it covers only the pseudo header. */
export const isChecksumPartial = (view: DataView, at: number): boolean => (view.getUint8(at) & needsChecksum) !== 0
/** The `gso_type`: one of `gsoType`, or a type that was never enabled. */
export const readGsoType = (view: DataView, at: number): number => view.getUint8(at + 1) & ~ecnBit
/** `gso_size`: the payload size of each segment of a GSO packet, except the last. */
export const readGsoSize = (view: DataView, at: number): number => view.getUint16(at + 4, true)
/** `csum_start`: the offset in the packet at which the checksum starts. */
export const readChecksumStart = (view: DataView, at: number): number => view.getUint16(at + 6, true)
/** `csum_offset`: the offset of the checksum field from `csum_start`. */
export const readChecksumOffset = (view: DataView, at: number): number => view.getUint16(at + 8, true)

/** Writes the virtio-net header of a GSO packet with a partial checksum. Offsets count from the packet's first byte. */
export function writeGsoHeader(
  view: DataView,
  at: number,
  kind: number,
  headerBytes: number,
  segmentBytes: number,
  checksumStart: number,
  checksumOffset: number,
): void {
  view.setUint8(at, needsChecksum)
  view.setUint8(at + 1, kind)
  view.setUint16(at + 2, headerBytes, true)
  view.setUint16(at + 4, segmentBytes, true)
  view.setUint16(at + 6, checksumStart, true)
  view.setUint16(at + 8, checksumOffset, true)
}
