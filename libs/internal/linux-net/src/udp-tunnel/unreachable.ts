/** Builds the ICMP "net unreachable" reply (RFC 792) to a packet that matches no peer, as flannel's proxy does. */
import { checksumFromSum, sumWords } from './checksum.ts'
import {
  protocolIcmp,
  readIpDestination,
  readIpFragmentField,
  readIpHeaderLength,
  readIpProtocol,
  readIpSource,
  readIpTotalLength,
} from './ip-packet.ts'

/** The largest ICMP reply: 28 bytes of headers, the original IP header (up to 56) and 8 bytes of payload. */
export const icmpUnreachableBytesMax = 92

const timeToLive = 8
const typeUnreachable = 3
const multicastFirst = 0xe0000000

/**
 * Writes the ICMP "net unreachable" reply to the packet at offset `at`.
 * @param address the source address of the reply
 * @returns its length, or 0 if no reply is allowed: for ICMP, a later fragment or a 60-byte header (as in flannel), and
 *   for multicast or broadcast (RFC 1812 §4.3.2.7)
 */
export function writeIcmpUnreachable(
  target: DataView,
  targetAt: number,
  view: DataView,
  at: number,
  address: number,
): number {
  const headerBytes = readIpHeaderLength(view, at)
  const source = readIpSource(view, at)
  if (readIpProtocol(view, at) === protocolIcmp || (readIpFragmentField(view, at) & 0x1fff) !== 0 || headerBytes >= 60)
    return 0
  if (source === 0 || source >= multicastFirst || readIpDestination(view, at) >= multicastFirst) return 0
  const quotedBytes = Math.min(headerBytes + 8, readIpTotalLength(view, at))
  const totalBytes = 28 + quotedBytes
  target.setUint32(targetAt, 0x45000000 + totalBytes)
  target.setUint32(targetAt + 4, 0)
  target.setUint32(targetAt + 8, timeToLive * 0x1000000 + protocolIcmp * 0x10000)
  target.setUint32(targetAt + 12, address)
  target.setUint32(targetAt + 16, source)
  target.setUint16(targetAt + 10, checksumFromSum(sumWords(target, targetAt, targetAt + 20)))
  target.setUint32(targetAt + 20, typeUnreachable * 0x1000000)
  target.setUint32(targetAt + 24, 0)
  for (let offset = 0; offset < quotedBytes; offset += 1) {
    target.setUint8(targetAt + 28 + offset, view.getUint8(at + offset))
  }
  target.setUint16(targetAt + 22, checksumFromSum(sumWords(target, targetAt + 20, targetAt + totalBytes)))
  return totalBytes
}
