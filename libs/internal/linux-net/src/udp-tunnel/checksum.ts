/**
 * The Internet checksum (RFC 1071), and its incremental update for a decremented TTL (RFC 1624). It uses a `DataView`,
 * which handles unaligned packets and is fastest in V8.
 */

/**
 * Sums a byte range as big-endian 32-bit words, the last one zero-padded. `foldSum` reduces the result to 16 bits.
 * The sum is a double, which is exact for a million words, and faster (4 GB/s) than adding 16-bit integers (2.6 GB/s).
 */
export function sumWords(view: DataView, from: number, to: number): number {
  let sum = 0
  let at = from
  for (const end = to - 15; at < end; at += 16) {
    sum += view.getUint32(at) + view.getUint32(at + 4) + view.getUint32(at + 8) + view.getUint32(at + 12)
  }
  for (const end = to - 3; at < end; at += 4) sum += view.getUint32(at)
  if (to - at >= 2) {
    sum += view.getUint16(at) * 0x10000
    if (to - at === 3) sum += view.getUint8(at + 2) * 0x100
  } else if (to - at === 1) sum += view.getUint8(at) * 0x1000000
  return sum
}

/** Folds a sum of words into a 16-bit one's complement sum. Data that includes a valid checksum gives 0xffff. */
export function foldSum(sum: number): number {
  // In one's complement arithmetic 2^16 equals 1, so the high bits are added to the low bits.
  let folded = Math.floor(sum / 0x100000000) + (sum >>> 0)
  folded = Math.floor(folded / 0x10000) + (folded % 0x10000)
  folded = (folded >>> 16) + (folded & 0xffff)
  folded = (folded >>> 16) + (folded & 0xffff)
  return folded
}

/** The value of a checksum field, from a sum that was computed with that field set to 0. */
export const checksumFromSum = (sum: number): number => ~foldSum(sum) & 0xffff

/** Like `checksumFromSum`, but never 0, which in UDP means "no checksum". */
export const udpChecksumFromSum = (sum: number): number => checksumFromSum(sum) || 0xffff

/**
 * The sum of the TCP or UDP pseudo header: both addresses, the protocol and the length.
 * @param at the offset of the IPv4 header
 * @param length the length of the segment, including its header
 */
export function pseudoHeaderSum(view: DataView, at: number, protocol: number, length: number): number {
  return view.getUint32(at + 12) + view.getUint32(at + 16) + protocol + length
}

/** Decrements an IPv4 header's TTL and updates its checksum. If the TTL has expired, only returns false. */
export function decrementTimeToLive(view: DataView, at: number): boolean {
  const timeToLive = view.getUint8(at + 8)
  if (timeToLive <= 1) return false
  view.setUint8(at + 8, timeToLive - 1)
  const checksum = view.getUint16(at + 10) + 0x100
  view.setUint16(at + 10, checksum + (checksum >= 0xffff ? 1 : 0))
  return true
}
