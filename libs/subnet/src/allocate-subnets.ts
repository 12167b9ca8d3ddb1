/**
 * Deterministic subnet allocation for named hosts, such as VPN sites, without a store. For machines that coordinate
 * through a store, see `beginAllocation`.
 */
import { SubnetError } from './errors.ts'
import { lowestFree } from './free-subnets.ts'
import { formatNet4, formatNet6, net4, net6, parseNet4, parseNet6, toIp4, toIp6 } from './ip-net.ts'

/**
 * Gives the lowest free subnet to each host that has none, in the order of the names.
 * @param network `10.8.0.0/16` or `fd00::/48`
 * @param length the prefix length of each subnet: 28 gives an IPv4 host 16 addresses
 * @param taken earlier allocations by name. They are kept even if the host is not in `names`; delete an entry to free
 *   it
 * @returns all subnets by name, with those of `taken` first; pass it as `taken` next time
 * @throws SubnetError `subnet/out-of-subnets`; `subnet/bad-network` for an invalid network or length
 * @example allocateSubnets('10.8.0.0/16', 28, ['lyon', 'oslo']) // { lyon: '10.8.0.0/28', oslo: '10.8.0.16/28' }
 */
export function allocateSubnets(
  network: string,
  length: number,
  names: readonly string[],
  taken: Readonly<Record<string, string>> = {},
): Record<string, string> {
  const whole = rangeOf(network)
  const bits = whole.isIp4 ? 32 : 128
  if (!Number.isInteger(length) || length > bits || length < whole.length) {
    throw new SubnetError('subnet/bad-network', `${network} has no subnets of length ${length}`, {
      hint: `choose a length from ${whole.length} to ${bits}`,
    })
  }
  const size = 1n << BigInt(bits - length)
  const ranges = Object.values(taken).map(rangeOf)
  const wanting = [...new Set(names)].filter((name) => !Object.hasOwn(taken, name))
  const free = lowestFree({
    min: whole.start,
    max: whole.end - size,
    size,
    taken: ranges.filter(({ isIp4 }) => isIp4 === whole.isIp4),
    countMax: wanting.length,
  })
  if (free.length < wanting.length) {
    const missing = wanting.length - free.length
    throw new SubnetError(
      'subnet/out-of-subnets',
      `${network} is full: ${missing} of ${wanting.length} hosts get none`,
      {
        hint: 'use a larger network or smaller subnets, or free some',
      },
    )
  }
  const textOf = (start: bigint): string =>
    whole.isIp4 ? formatNet4(net4(toIp4(Number(start)), length)) : formatNet6(net6(toIp6(start), length))
  return { ...taken, ...Object.fromEntries(wanting.map((name, at) => [name, textOf(free[at] ?? 0n)])) }
}

type AddressRange = {
  readonly start: bigint
  /** Exclusive. */
  readonly end: bigint
  readonly length: number
  readonly isIp4: boolean
}

function rangeOf(text: string): AddressRange {
  const v4 = parseNet4(text)
  const net = v4 ?? parseNet6(text)
  if (net === undefined) {
    throw new SubnetError('subnet/bad-network', `${JSON.stringify(text)} is not a network`, {
      hint: 'write it as 10.8.0.0/16 or fd00::/48',
    })
  }
  const isIp4 = v4 !== undefined
  const start = BigInt(net.ip)
  return { start, end: start + (1n << BigInt((isIp4 ? 32 : 128) - net.length)), length: net.length, isIp4 }
}
