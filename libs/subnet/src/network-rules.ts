/**
 * Validates the lengths and bounds of a network, in the order and with the messages of the original flannel
 * (docs/rules/flannel.md §2). IPv4 and IPv6 share the code, with addresses as `bigint`.
 */
import { err, ok, type Result } from '@cluster/prelude'
import type { ConfigProblem, FlannelVersionRules, IpFamilyConfigFields } from './config-fields.ts'
import { formatIp4, formatIp6, type Ip4, type Ip6, type Net4, type Net6, toIp4, toIp6 } from './ip-net.ts'

/** The names and limits of an address family. */
type Family = {
  readonly bits: 32 | 128
  readonly prefix: '' | 'IPv6'
  readonly format: (ip: bigint) => string
  /** The default subnet length, and the longest network prefix for which it applies. */
  readonly usual: number
  readonly usualUpTo: number
}

const ipv4: Family = { bits: 32, prefix: '', format: (ip) => formatIp4(asIp4(ip)), usual: 24, usualUpTo: 22 }

const ipv6: Family = { bits: 128, prefix: 'IPv6', format: (ip) => formatIp6(toIp6(ip)), usual: 64, usualUpTo: 62 }

const asIp4 = (ip: bigint): Ip4 => toIp4(Number(ip))

type Numbers = IpFamilyConfigFields<{ readonly ip: bigint; readonly length: number }, bigint>

type Ipv4Members = IpFamilyConfigFields<Net4, Ip4>

/** Validates the IPv4 settings, and fills in defaults. */
export function validateIpv4Config(
  members: Ipv4Members,
  rules: FlannelVersionRules,
): Result<Ipv4Members, ConfigProblem> {
  const { network } = members
  if (rules.needsNetwork && network.ip === 0 && network.length === 0) return noNetwork('Network', '10.5.0.0/16')
  const bounds = { subnetMin: BigInt(members.subnetMin), subnetMax: BigInt(members.subnetMax) }
  const ruled = validateFamily({ ...members, ...bounds, network: { ...network, ip: BigInt(network.ip) } }, ipv4, rules)
  if (!ruled.ok) return ruled
  const { subnetLength, subnetMin, subnetMax } = ruled.value
  return ok({ network, subnetLength, subnetMin: asIp4(subnetMin), subnetMax: asIp4(subnetMax) })
}

/** Validates the IPv6 settings, and fills in defaults. */
export function validateIpv6Config(
  members: IpFamilyConfigFields<Net6 | undefined, Ip6>,
  rules: FlannelVersionRules,
): Result<IpFamilyConfigFields<Net6, Ip6>, ConfigProblem> {
  const { network } = members
  if (network === undefined || (network.ip === 0n && network.length === 0))
    return noNetwork('IPv6Network', 'fc00:5::/48')
  const ruled = validateFamily({ ...members, network }, ipv6, rules)
  if (!ruled.ok) return ruled
  const { subnetLength, subnetMin, subnetMax } = ruled.value
  return ok({ network, subnetLength, subnetMin: toIp6(subnetMin), subnetMax: toIp6(subnetMax) })
}

function validateFamily(members: Numbers, family: Family, rules: FlannelVersionRules): Result<Numbers, ConfigProblem> {
  const { network } = members
  const length =
    rules.sanity === 'loose' ? looseLength(members, family) : strictLength(members, family, rules.lowerCase)
  if (!length.ok) return length
  const subnetLength = length.value
  const size = 1n << BigInt(family.bits - subnetLength)
  const end = network.ip + (1n << BigInt(family.bits - network.length))
  const wrap = (ip: bigint): bigint => BigInt.asUintN(family.bits, ip)
  const subnetMin = members.subnetMin === 0n ? wrap(network.ip + size) : members.subnetMin
  const subnetMax = members.subnetMax === 0n ? wrap(end - size) : members.subnetMax
  const bounds = [
    { name: 'Min', given: members.subnetMin },
    { name: 'Max', given: members.subnetMax },
  ].filter(({ given }) => given !== 0n)
  const { prefix } = family
  for (const { name, given } of bounds) {
    if (given < network.ip || given >= end)
      return rule(
        `${prefix}Subnet${name} is not in the range of the ${prefix}Network`,
        `give a ${prefix}Subnet${name} from ${family.format(network.ip)} to ${family.format(wrap(end - size))}`,
      )
  }
  if (rules.sanity === 'strict') {
    for (const { name, given } of bounds) {
      if (given % size !== 0n)
        return rule(
          `${prefix}Subnet${name} is not on a SubnetLen boundary: ${family.format(given)}`,
          `give the first address of a /${subnetLength}, such as ${family.format(given - (given % size))}`,
        )
    }
  }
  return ok({ network, subnetLength, subnetMin, subnetMax })
}

function looseLength({ network, subnetLength }: Numbers, { bits }: Family): Result<number, ConfigProblem> {
  const length = subnetLength > 0 ? subnetLength : network.length < 24 ? 24 : network.length + 1
  // flannel 0.9 has no upper bound and would compute empty subnets, so reject the length here.
  if (length > bits) return rule(`SubnetLen must be at most /${bits}`, 'give a SubnetLen of 24, or a wider Network')
  if (length < network.length)
    return rule('HostSubnet is larger network than Network', `give a SubnetLen above ${network.length}`)
  return ok(length)
}

function strictLength(
  { network, subnetLength }: Numbers,
  { bits, prefix, usual, usualUpTo }: Family,
  lowerCase: boolean,
): Result<number, ConfigProblem> {
  if (subnetLength > 0) {
    if (subnetLength > bits - 2)
      return rule(`SubnetLen must be less than /${bits - 1}`, `give a ${prefix}SubnetLen of at most ${bits - 2}`)
    if (subnetLength < network.length + 2)
      return rule(
        `${lowerCase ? 'n' : 'N'}etwork must be able to accommodate at least four subnets`,
        `give a ${prefix}SubnetLen of at least ${network.length + 2}, or a wider ${prefix}Network`,
      )
    return ok(subnetLength)
  }
  if (network.length > bits - 4) {
    const name = prefix === '' ? `${lowerCase ? 'n' : 'N'}etwork` : 'IPv6Network'
    return rule(
      `${name} is too small. Minimum useful network prefix is /${bits - 4}`,
      `give a wider ${prefix}Network, or a ${prefix}SubnetLen`,
    )
  }
  return ok(network.length <= usualUpTo ? usual : network.length + 2)
}

const rule = (message: string, hint: string): Result<never, ConfigProblem> => err({ kind: 'rule', message, hint })

const noNetwork = (name: string, example: string): Result<never, ConfigProblem> =>
  rule(`please define a correct ${name} parameter in the flannel config`, `give ${name}, such as "${example}"`)
