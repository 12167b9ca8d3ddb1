/**
 * IPv4 and IPv6 addresses and networks as numbers. Text is read as the original reads it (docs/rules/flannel.md §2):
 * octets up to 255 without leading zeros, IPv6 with `::` and a dotted tail, no zones; an IPv4-mapped IPv6 address is
 * the IPv4 address. Text is written as RFC 5952 says.
 */

import type { Brand } from '@cluster/prelude'
import { argumentRules as is } from '@cluster/prelude'
import { validate } from './errors.ts'

/** An IPv4 address as a number from 0 to 2^32 - 1, first octet highest. */
export type Ip4 = Brand<number, 'Ip4'>

/** An IPv6 address as a number from 0 to 2^128 - 1. */
export type Ip6 = Brand<bigint, 'Ip6'>

/** An IPv4 network; the host bits of `ip` are zero, `length` is 0 to 32. */
export type Net4 = { readonly ip: Ip4; readonly length: number }

/** An IPv6 network; the host bits of `ip` are zero, `length` is 0 to 128. */
export type Net6 = { readonly ip: Ip6; readonly length: number }

const addresses4 = 2 ** 32
const dot = '.'.charCodeAt(0)
const zero = '0'.charCodeAt(0)

/** Brands a number as an IPv4 address, wrapping modulo 2^32. */
export const toIp4 = (value: number): Ip4 => (((value % addresses4) + addresses4) % addresses4) as Ip4

/** Brands a number as an IPv6 address, wrapping modulo 2^128. */
export const toIp6 = (value: bigint): Ip6 => BigInt.asUintN(128, value) as Ip6

/** The address `0.0.0.0`, which stands for "not given". */
export const unsetIp4 = toIp4(0)

/** Whether an address can belong to another machine: it is not unset, loopback, multicast, reserved or broadcast. */
export const isUnicastHostAddress = (ip: Ip4): boolean => {
  const first = Math.floor(ip / 2 ** 24)
  return first !== 0 && first !== 127 && first < 224
}

/** How many addresses a network of this length has: 1 to 2^32. */
export const ip4PrefixSize = (length: number): number => 2 ** (32 - length)

/** How many addresses a network of this length has: 1 to 2^128. */
export const ip6PrefixSize = (length: number): bigint => 1n << BigInt(128 - length)

/** The network of this length that holds the address: host bits are dropped. */
export const toNet4 = (ip: Ip4, length: number): Net4 => ({ ip: toIp4(ip - (ip % ip4PrefixSize(length))), length })

/** The network of this length that holds the address: host bits are dropped. */
export const toNet6 = (ip: Ip6, length: number): Net6 => ({ ip: toIp6(ip - (ip % ip6PrefixSize(length))), length })

/** Whether the address lies in the network. */
export const net4Contains = (net: Net4, ip: Ip4): boolean => toNet4(ip, net.length).ip === toNet4(net.ip, net.length).ip

/** Whether the address lies in the network. */
export const net6Contains = (net: Net6, ip: Ip6): boolean => toNet6(ip, net.length).ip === toNet6(net.ip, net.length).ip

/** Whether the networks share an address. */
export const nets4Overlap = (one: Net4, other: Net4): boolean =>
  one.length <= other.length ? net4Contains(one, other.ip) : net4Contains(other, one.ip)

/** Whether the networks share an address. */
export const nets6Overlap = (one: Net6, other: Net6): boolean =>
  one.length <= other.length ? net6Contains(one, other.ip) : net6Contains(other, one.ip)

/** The rule for an argument of the type `Ip4`. */
export const parsedIp4 = { ...is.integer(0), expected: 'the result of parseIp4' }

/**
 * The address of a dotted quad, or of an IPv4-mapped IPv6 address (`::ffff:10.3.5.0`); `undefined` for other text.
 * @throws SubnetError `subnet/invalid-argument`
 */
export function parseIp4(text: string): Ip4 | undefined {
  validate.argument('text', text, is.string)
  const dotted = parseDotted(text)
  if (dotted !== undefined || !text.includes(':')) return dotted
  const ip = parseIp6(text)
  return ip !== undefined && ip >> 32n === 0xffffn ? toIp4(Number(BigInt.asUintN(32, ip))) : undefined
}

/** Parsed by hand for speed: at its start, each machine reads the addresses of thousands of leases. */
function parseDotted(text: string): Ip4 | undefined {
  let value = 0
  let octets = 0
  let octet = -1
  for (let index = 0; index <= text.length; index++) {
    // Treat the end of the text as a dot that ends the last octet.
    const code = index === text.length ? dot : text.charCodeAt(index)
    if (code === dot) {
      if (octet < 0 || octets === 4) return undefined
      value = value * 256 + octet
      octets++
      octet = -1
      continue
    }
    const digit = code - zero
    if (digit < 0 || digit > 9 || octet === 0) return undefined
    octet = octet < 0 ? digit : octet * 10 + digit
    if (octet > 255) return undefined
  }
  return octets === 4 ? toIp4(value) : undefined
}

/** Formats an IPv4 address in dotted decimal. */
export const formatIp4 = (ip: Ip4): string => [24, 16, 8, 0].map((shift) => (ip >>> shift) & 255).join('.')

/** Parses an IPv6 address, which may end in dotted decimal; `undefined` for other text, including IPv4. */
export function parseIp6(text: string): Ip6 | undefined {
  const tail = /^(.*:)(\d+\.\d+\.\d+\.\d+)$/.exec(text)
  if (tail !== null) {
    const dotted = parseDotted(tail[2] ?? '')
    if (dotted === undefined) return undefined
    return parseGroups(`${tail[1] ?? ''}${(dotted >>> 16).toString(16)}:${(dotted & 0xffff).toString(16)}`)
  }
  return parseGroups(text)
}

function parseGroups(text: string): Ip6 | undefined {
  const halves = text.split('::')
  if (halves.length > 2) return undefined
  const [head = [], rest = []] = halves.map((half) => (half === '' ? [] : half.split(':')))
  const groups = [...head, ...rest]
  if (groups.some((group) => !/^[0-9a-fA-F]{1,4}$/.test(group))) return undefined
  const missing = 8 - groups.length
  if (halves.length === 2 ? missing < 1 : missing !== 0) return undefined
  const all = [...head, ...Array.from({ length: missing }, () => '0'), ...rest]
  return toIp6(all.reduce((value, group) => (value << 16n) | BigInt(`0x${group}`), 0n))
}

/** Formats an IPv6 address in the canonical form of RFC 5952. An IPv4-mapped address ends in dotted decimal. */
export function formatIp6(ip: Ip6): string {
  if (ip >> 32n === 0xffffn) return `::ffff:${formatIp4(toIp4(Number(BigInt.asUintN(32, ip))))}`
  const groups = Array.from({ length: 8 }, (_, index) => BigInt.asUintN(16, ip >> BigInt(16 * (7 - index))))
  const text = `:${groups.map((group) => group.toString(16)).join(':')}:`
  // The sort is stable, so of equally long runs of zero groups the first is shortened.
  const [longest] = (text.match(/:(?:0:){2,}/g) ?? []).toSorted((one, other) => other.length - one.length)
  return (longest === undefined ? text : text.replace(longest, '::')).replace(/^:(?!:)|(?<!:):$/g, '')
}

/** Parses an IPv4 CIDR; `undefined` if invalid. Host bits are dropped: `10.5.34.1/24` gives `10.5.34.0/24`. */
export function parseNet4(text: string): Net4 | undefined {
  const { address, length } = splitNet(text, 32)
  const ip = parseDotted(address)
  return ip === undefined || length === undefined ? undefined : toNet4(ip, length)
}

/** Parses an IPv6 CIDR such as `fc00::/48`; `undefined` if invalid. Host bits are dropped. */
export function parseNet6(text: string): Net6 | undefined {
  const { address, length } = splitNet(text, 128)
  const ip = parseIp6(address)
  return ip === undefined || length === undefined ? undefined : toNet6(ip, length)
}

function splitNet(text: string, bits: number): { readonly address: string; readonly length: number | undefined } {
  const parts = /^([^/]*)\/(\d{1,9})$/.exec(text)
  const length = Number(parts?.[2] ?? Number.NaN)
  return { address: parts?.[1] ?? '', length: length <= bits ? length : undefined }
}

/** Formats an IPv4 network in CIDR notation: `10.5.34.0/24`. */
export const formatNet4 = ({ ip, length }: Net4): string => `${formatIp4(ip)}/${length}`

/** Formats an IPv6 network in CIDR notation: `fc00:0:0:3::/64`. */
export const formatNet6 = ({ ip, length }: Net6): string => `${formatIp6(ip)}/${length}`
