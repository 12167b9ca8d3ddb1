/**
 * CRC-32 (IEEE 802.3, as in zlib and gzip) over a part of a buffer.
 *
 * The implementation is chosen by length. Slicing-by-8 in JavaScript takes about 60 ns for a record header. node:zlib
 * costs about 200 ns per call but then runs at 3 GB/s instead of 0.6. They break even at about 250 bytes.
 */
import { crc32 as zlibCrc32 } from 'node:zlib'

const nativeFromBytes = 256

const tables = makeTables()

/**
 * The checksum of `bytes` from `start` to before `end`, continuing from `seed` (the checksum of what came before).
 *
 * @returns an unsigned 32-bit number
 */
export function crc32(bytes: Uint8Array, start: number, end: number, seed: number): number {
  return end - start < nativeFromBytes
    ? crc32ByTables(bytes, start, end, seed)
    : zlibCrc32(bytes.subarray(start, end), seed)
}

/** Slicing-by-8 in JavaScript, without node:zlib. */
export function crc32ByTables(bytes: Uint8Array, start: number, end: number, seed: number): number {
  let crc = ~seed
  let at = start
  // All reads are in bounds, so the fallbacks for undefined only satisfy the type checker.
  for (; at + 8 <= end; at += 8) {
    const low =
      crc ^ (byte(bytes, at) | (byte(bytes, at + 1) << 8) | (byte(bytes, at + 2) << 16) | (byte(bytes, at + 3) << 24))
    crc =
      table(1792 | (low & 255)) ^
      table(1536 | ((low >>> 8) & 255)) ^
      table(1280 | ((low >>> 16) & 255)) ^
      table(1024 | (low >>> 24)) ^
      table(768 | byte(bytes, at + 4)) ^
      table(512 | byte(bytes, at + 5)) ^
      table(256 | byte(bytes, at + 6)) ^
      table(byte(bytes, at + 7))
  }
  for (; at < end; at++) crc = table((crc ^ byte(bytes, at)) & 255) ^ (crc >>> 8)
  return ~crc >>> 0
}

const byte = (bytes: Uint8Array, at: number): number => (bytes[at] ?? 0) | 0
const table = (at: number): number => (tables[at] ?? 0) | 0

/** Eight tables of 256 in one array: table k at 256 × k is the checksum of a byte followed by k zero bytes. */
function makeTables(): Int32Array {
  const all = new Int32Array(8 * 256)
  for (let value = 0; value < 256; value++) {
    let crc = value
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ 0xedb88320 : crc >>> 1
    all[value] = crc
  }
  for (let at = 256; at < all.length; at++) {
    const before = all[at - 256] ?? 0
    all[at] = (all[before & 255] ?? 0) ^ (before >>> 8)
  }
  return all
}
