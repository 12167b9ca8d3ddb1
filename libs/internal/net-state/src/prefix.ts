/** Parses IPv4 and IPv6 prefixes, and tests whether one contains another. */
import { parseIp4 } from '@cluster/subnet'
import { parseIp6 } from '@cluster/subnet/internal'

/** A parsed CIDR prefix: its address family, its address as a number, and its prefix length. */
export type Prefix = { readonly family: 4 | 6; readonly bits: bigint; readonly length: number }

/** Parses a prefix, keeping host bits; a bare address is a /32 or /128. `undefined` for invalid text. */
export function parsePrefix(text: string): Prefix | undefined {
  const [, address = '', digits] = /^([^/]*)(?:\/(\d{1,3}))?$/.exec(text) ?? []
  const family = address.includes(':') ? 6 : 4
  const ip = family === 4 ? parseIp4(address) : parseIp6(address)
  const lengthMax = family === 4 ? 32 : 128
  const length = Number(digits ?? lengthMax)
  return ip === undefined || length > lengthMax ? undefined : { family, bits: BigInt(ip), length }
}

/** Parses prefixes, and leaves out the invalid ones. */
export const parsePrefixes = (texts: readonly string[]): readonly Prefix[] =>
  texts.flatMap((text) => parsePrefix(text) ?? [])

/** Whether a prefix or address lies inside one of the networks; false if it is invalid. */
export function isInsideAnyPrefix(networks: readonly Prefix[], text: string): boolean {
  const prefix = parsePrefix(text)
  return prefix !== undefined && networks.some((network) => containsPrefix(network, prefix))
}

/** Whether every address of `inner` is one of `outer`. */
export function containsPrefix(outer: Prefix, inner: Prefix): boolean {
  if (outer.family !== inner.family || outer.length > inner.length) return false
  const hostBits = BigInt((outer.family === 4 ? 32 : 128) - outer.length)
  return outer.bits >> hostBits === inner.bits >> hostBits
}

/** {@link containsPrefix} for strings; false if either is invalid. */
export const cidrContains = (outer: string, inner: string): boolean => isInsideAnyPrefix(parsePrefixes([outer]), inner)

/** Whether a text is one address, of either family. */
export const isAddress = (text: string): boolean => !text.includes('/') && parsePrefix(text) !== undefined

/** Normalises a destination as `ip` prints it: `default` and bare addresses get a prefix length. */
export function normaliseDestination(destination: string, family: 4 | 6): string {
  if (destination === 'default') return family === 4 ? '0.0.0.0/0' : '::/0'
  return destination.includes('/') ? destination : `${destination}/${destination.includes(':') ? 128 : 32}`
}
