/** CRC-32C (Castagnoli), the checksum of etcd's files. node:zlib has only the IEEE polynomial. Pure. */

const table = Uint32Array.from({ length: 256 }, (_, byte) => {
  let sum = byte
  for (let bit = 0; bit < 8; bit++) sum = (sum & 1) === 1 ? (sum >>> 1) ^ 0x82f63b78 : sum >>> 1
  return sum
})

/** Extends the running checksum `before` with more bytes. Start with 0. */
export function crc32c(before: number, bytes: Uint8Array): number {
  let sum = ~before
  for (let at = 0; at < bytes.length; at++) sum = (table[(sum ^ (bytes[at] ?? 0)) & 255] ?? 0) ^ (sum >>> 8)
  return ~sum >>> 0
}
