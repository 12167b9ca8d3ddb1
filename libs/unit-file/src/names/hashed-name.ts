/**
 * Unit names for paths that are too long: a prefix of the escaped path plus a hash of all of it, as systemd does since
 * version 251. The hash is SipHash-2-4 (Aumasson and Bernstein, 2012) with a fixed key.
 */
import { bytesToHex, hexToBytes } from '@noble/hashes/utils.js'
import { encodeText } from '../syntax/byte-text.ts'

const nameBytesMax = 255
const hashDigits = 16
const mask = 0xffffffffffffffffn
/** The 128 bits of systemd's key, as two little-endian words. */
const key = [0x324a3258fb37f2ecn, 0x9aeb210d9b069f84n] as const

/** Shortens an overlong unit name with a hash, keeping its type suffix. */
export function hashLongUnitName(name: string): string {
  const type = name.slice(name.lastIndexOf('.'))
  const bytes = encodeText(name)
  const length = nameBytesMax - type.length - hashDigits - 1
  return `${new TextDecoder().decode(bytes.subarray(0, length))}_${littleEndianHex(sipHash(bytes))}${type}`
}

/** Whether a unit name looks like a result of `hashLongUnitName`. The original path cannot be recovered from such a name. */
export const isHashedName = (name: string): boolean => /._[0-9a-f]{16}\.[a-z]+$/s.test(name) && !name.includes('@')

const littleEndianHex = (value: bigint): string =>
  bytesToHex(hexToBytes(value.toString(16).padStart(hashDigits, '0')).reverse())

/** SipHash-2-4 of the bytes plus a terminating NUL, which systemd includes. */
function sipHash(text: Uint8Array): bigint {
  const bytes = new Uint8Array(text.length + 1)
  bytes.set(text)
  let [a, b, c, d] = [
    key[0] ^ 0x736f6d6570736575n,
    key[1] ^ 0x646f72616e646f6dn,
    key[0] ^ 0x6c7967656e657261n,
    key[1] ^ 0x7465646279746573n,
  ]
  const round = (): void => {
    a = (a + b) & mask
    b = rotate(b, 13n) ^ a
    a = rotate(a, 32n)
    c = (c + d) & mask
    d = rotate(d, 16n) ^ c
    a = (a + d) & mask
    d = rotate(d, 21n) ^ a
    c = (c + b) & mask
    b = rotate(b, 17n) ^ c
    c = rotate(c, 32n)
  }
  const whole = bytes.length - (bytes.length % 8)
  for (let start = 0; start <= whole; start += 8) {
    let word = start === whole ? BigInt(bytes.length & 0xff) << 56n : 0n
    for (const [place, byte] of bytes.subarray(start, start + 8).entries()) word |= BigInt(byte) << BigInt(8 * place)
    d ^= word
    round()
    round()
    a ^= word
  }
  c ^= 0xffn
  for (let count = 0; count < 4; count++) round()
  return a ^ b ^ c ^ d
}

const rotate = (value: bigint, by: bigint): bigint => ((value << by) | (value >> (64n - by))) & mask
