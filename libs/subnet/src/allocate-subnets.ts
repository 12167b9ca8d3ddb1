/**
 * Deterministic subnet allocation for named hosts, such as VPN sites, without a store. For machines that coordinate
 * through a store, see `acquireSubnet`.
 */

import { argumentRules as is } from '@cluster/prelude'
import { SubnetError, validate } from './errors.ts'
import { lowestFreeSubnets } from './free-subnets.ts'
import { formatIp4, formatIp6, type Net4, type Net6, parseNet4, parseNet6, toIp4, toIp6 } from './ip-net.ts'

/**
 * Gives the lowest free subnet to each host that has none, in the order of the names.
 * @param network `10.8.0.0/16` or `fd00::/48`
 * @param length the prefix length of each subnet: 28 gives an IPv4 host 16 addresses
 * @param taken earlier allocations by name. They are kept even if the host is not in `names`; delete an entry to free
 *   it
 * @returns all subnets by name, with those of `taken` first; pass it as `taken` next time
 * @throws SubnetError `subnet/out-of-subnets`; `subnet/bad-network` for an invalid network or length;
 *   `subnet/invalid-argument`
 * @example allocateSubnets('10.8.0.0/16', 28, ['lyon', 'oslo']) // { lyon: '10.8.0.0/28', oslo: '10.8.0.16/28' }
 */
export function allocateSubnets(
  network: string,
  length: number,
  names: readonly string[],
  taken: Readonly<Record<string, string>> = {},
): Record<string, string> {
  validate.argument('network', network, is.string)
  validate.argument('length', length, { expected: 'a prefix length', test: (value) => typeof value === 'number' })
  validate.argument('names', names, is.arrayOf(is.string))
  validate.argument('taken', taken, subnetsByName)
  const whole = parseNetwork(network)
  const bits = bitsOf(whole)
  if (!Number.isInteger(length) || length > bits || length < whole.length) {
    throw new SubnetError('subnet/bad-network', `${network} has no subnets of length ${length}`, {
      hint: `choose a length from ${whole.length} to ${bits}`,
    })
  }
  const subnetMax = BigInt(whole.ip) + (1n << BigInt(bits - whole.length)) - (1n << BigInt(bits - length))
  const sameFamily = Object.values(taken)
    .map(parseNetwork)
    .filter((net) => bitsOf(net) === bits)
  const wanting = [...new Set(names)].filter((name) => !Object.hasOwn(taken, name))
  const free = lowestFreeSubnets(
    bits,
    { subnetMin: whole.ip, subnetMax, subnetLength: length },
    sameFamily,
    wanting.length,
  )
  if (free.length < wanting.length) {
    const message = `${network} is full: ${wanting.length - free.length} of ${wanting.length} hosts get none`
    const hint = 'use a larger network or smaller subnets, or free some'
    throw new SubnetError('subnet/out-of-subnets', message, { hint })
  }
  const textOf = (ip: bigint): string =>
    `${bits === 32 ? formatIp4(toIp4(Number(ip))) : formatIp6(toIp6(ip))}/${length}`
  return { ...taken, ...Object.fromEntries(wanting.map((name, at) => [name, textOf(free[at] ?? 0n)])) }
}

const subnetsByName = {
  ...is.object,
  expected: 'an earlier result: an object with a subnet for each name',
  test: (value: unknown) =>
    is.object.test(value) && !(value instanceof Map) && Object.values(Object(value)).every(is.string.test),
}

const bitsOf = ({ ip }: Net4 | Net6): 32 | 128 => (typeof ip === 'number' ? 32 : 128)

function parseNetwork(text: string): Net4 | Net6 {
  const net = parseNet4(text) ?? parseNet6(text)
  if (net !== undefined) return net
  const hint = 'write it as 10.8.0.0/16 or fd00::/48'
  throw new SubnetError('subnet/bad-network', `${JSON.stringify(text)} is not a network`, { hint })
}
