/**
 * Segmentation offload (GSO) in user space: splits a bundle of up to 64 KiB into packets, and completes partial
 * checksums. Only headers are written; the payload is not copied. Rules: the kernel's tcp_gso_segment and UDP
 * segmentation; RFC 9293, RFC 768.
 */
import { checksumFromSum, foldSum, pseudoHeaderSum, sumWords, udpChecksumFromSum } from './checksum.ts'
import { protocolTcp, protocolUdp, readIpHeaderLength, readIpProtocol, readIpTotalLength } from './ip-packet.ts'

const tcpFin = 0x01
const tcpPush = 0x08
const tcpCongestionWindowReduced = 0x80

/** The combined length of a packet's IPv4 and TCP or UDP headers; 0 for another protocol or a truncated packet. */
export function ipAndTransportHeaderBytes(view: DataView, at: number): number {
  const ipBytes = readIpHeaderLength(view, at)
  const totalBytes = readIpTotalLength(view, at)
  const protocol = readIpProtocol(view, at)
  if (protocol === protocolUdp) return totalBytes >= ipBytes + 8 ? ipBytes + 8 : 0
  if (protocol !== protocolTcp || totalBytes < ipBytes + 20) return 0
  const tcpBytes = (view.getUint8(at + ipBytes + 12) >>> 4) * 4
  return tcpBytes >= 20 && totalBytes >= ipBytes + tcpBytes ? ipBytes + tcpBytes : 0
}

/**
 * Writes the IP and TCP or UDP headers, with checksums, of one segment of a large GSO packet.
 *
 * @param target where the `headerBytes` (from `ipAndTransportHeaderBytes`) are written
 * @param view holds the GSO packet, at `at`
 * @param segmentBytes the payload size of each segment but the last
 * @param payloadAt the offset of this segment's payload within the GSO packet's payload; a multiple of `segmentBytes`
 * @returns the payload size of this segment
 */
export function writeSegmentHeader(
  target: DataView,
  targetAt: number,
  view: DataView,
  at: number,
  headerBytes: number,
  segmentBytes: number,
  payloadAt: number,
): number {
  const ipBytes = readIpHeaderLength(view, at)
  const payloadLeft = readIpTotalLength(view, at) - headerBytes - payloadAt
  const payloadBytes = Math.min(segmentBytes, payloadLeft)
  for (let offset = 0; offset < headerBytes; offset += 4)
    target.setUint32(targetAt + offset, view.getUint32(at + offset))
  target.setUint16(targetAt + 2, headerBytes + payloadBytes)
  target.setUint16(targetAt + 4, (view.getUint16(at + 4) + payloadAt / segmentBytes) & 0xffff)
  target.setUint16(targetAt + 10, 0)
  target.setUint16(targetAt + 10, checksumFromSum(sumWords(target, targetAt, targetAt + ipBytes)))

  const transport = targetAt + ipBytes
  const protocol = readIpProtocol(view, at)
  const from = at + headerBytes + payloadAt
  const payloadSum =
    pseudoHeaderSum(view, at, protocol, headerBytes - ipBytes + payloadBytes) +
    sumWords(view, from, from + payloadBytes)
  if (protocol === protocolTcp) {
    target.setUint32(transport + 4, target.getUint32(transport + 4) + payloadAt)
    let flags = target.getUint8(transport + 13)
    // FIN and PSH belong only on the last segment, and CWR only on the first.
    if (payloadBytes < payloadLeft) flags &= ~(tcpFin | tcpPush)
    if (payloadAt > 0) flags &= ~tcpCongestionWindowReduced
    target.setUint8(transport + 13, flags)
    target.setUint16(transport + 16, 0)
    target.setUint16(transport + 16, checksumFromSum(payloadSum + sumWords(target, transport, targetAt + headerBytes)))
  } else {
    target.setUint16(transport + 4, 8 + payloadBytes)
    target.setUint16(transport + 6, 0)
    target.setUint16(transport + 6, udpChecksumFromSum(payloadSum + sumWords(target, transport, transport + 8)))
  }
  return payloadBytes
}

/** Completes the partial checksum of a single packet; `false` if the checksum field is out of bounds. */
export function completePartialChecksum(view: DataView, at: number, start: number, offset: number): boolean {
  const end = at + readIpTotalLength(view, at)
  const from = at + start
  const field = from + offset
  if (field + 2 > end) return false
  const sum = sumWords(view, from, end)
  view.setUint16(field, readIpProtocol(view, at) === protocolUdp ? udpChecksumFromSum(sum) : checksumFromSum(sum))
  return true
}

/** Verifies the checksum of an unfragmented TCP or UDP packet. A UDP packet without a checksum fails. */
export function isTransportChecksumValid(view: DataView, at: number): boolean {
  const ipBytes = readIpHeaderLength(view, at)
  const length = readIpTotalLength(view, at) - ipBytes
  const protocol = readIpProtocol(view, at)
  if (protocol === protocolUdp && view.getUint16(at + ipBytes + 6) === 0) return false
  const from = at + ipBytes
  return foldSum(pseudoHeaderSum(view, at, protocol, length) + sumWords(view, from, from + length)) === 0xffff
}
