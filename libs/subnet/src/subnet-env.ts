/**
 * Renders and parses the subnet file (`subnet.env`), in the original flannel's format (docs/rules/flannel.md §4).
 * Container runtimes read it, and the next run finds its previous subnet there.
 */

import { err, argumentRules as is, ok, type Result } from '@cluster/prelude'
import { validate } from './errors.ts'
import {
  formatIp4,
  formatIp6,
  formatNet4,
  formatNet6,
  type Net4,
  type Net6,
  parseNet4,
  parseNet6,
  toIp4,
  toIp6,
} from './ip-net.ts'
import type { Subnet } from './lease.ts'

/** The variables of the subnet file. Either the IPv4 or the IPv6 pair may be absent, but not both. */
export type SubnetEnv = {
  readonly network?: Net4 | undefined
  readonly subnet?: Net4 | undefined
  readonly ipv6Network?: Net6 | undefined
  readonly ipv6Subnet?: Net6 | undefined
  /** Largest packet that the overlay carries, in bytes. */
  readonly mtu: number
  /** Whether flannel masquerades traffic that leaves the overlay. If so, the container runtime must not. */
  readonly ipMasq: boolean
}

/**
 * The text of flannel's subnet file. Subnets are written with their first host address: `10.5.34.1/24`.
 * @throws SubnetError `subnet/invalid-argument`
 */
export function renderSubnetEnv(env: SubnetEnv): string {
  const net = is.optional(is.having('a parsed network: { ip, length }', 'ip', 'length'))
  validate.members('env', env, { network: net, subnet: net, ipv6Network: net, ipv6Subnet: net, mtu: is.integer(0) })
  const { network, subnet, ipv6Network, ipv6Subnet, mtu, ipMasq } = env
  const lines = [
    ...(network === undefined ? [] : [`FLANNEL_NETWORK=${formatNet4(network)}`]),
    ...(subnet === undefined ? [] : [`FLANNEL_SUBNET=${gatewayIp4(subnet)}/${subnet.length}`]),
    ...(ipv6Network === undefined ? [] : [`FLANNEL_IPV6_NETWORK=${formatNet6(ipv6Network)}`]),
    ...(ipv6Subnet === undefined ? [] : [`FLANNEL_IPV6_SUBNET=${gatewayIp6(ipv6Subnet)}/${ipv6Subnet.length}`]),
    `FLANNEL_MTU=${mtu}`,
    `FLANNEL_IPMASQ=${ipMasq}`,
  ]
  return `${lines.join('\n')}\n`
}

/** The first host address of a subnet, which the bridge of the containers holds. */
export const gatewayIp4 = ({ ip }: Net4): string => formatIp4(toIp4(ip + 1))

/** The first host address of a subnet, which the bridge of the containers holds. */
export const gatewayIp6 = ({ ip }: Net6): string => formatIp6(toIp6(ip + 1n))

/**
 * Parses an environment file. It accepts comments, `export`, `NAME: value` and quotes, and skips other lines. The last
 * duplicate wins, and nothing is expanded.
 */
export function parseEnvFile(text: string): ReadonlyMap<string, string> {
  const variables = new Map<string, string>()
  for (const line of text.split(/\r?\n/)) {
    const parts = /^\s*(?:export\s+)?([A-Za-z_][\w.]*)\s*(?:=|:\s)(.*)$/.exec(line)
    if (parts !== null) variables.set(parts[1] ?? '', plainValue((parts[2] ?? '').trim()))
  }
  return variables
}

function plainValue(written: string): string {
  const single = /^'([^']*)'\s*(?:#.*)?$/.exec(written)
  if (single !== null) return single[1] ?? ''
  const double = /^"((?:[^"\\]|\\.)*)"\s*(?:#.*)?$/.exec(written)
  if (double !== null)
    return (double[1] ?? '').replace(/\\(.)/g, (_, letter: string) => (letter === 'n' ? '\n' : letter))
  return written.replace(/(?:^|\s)#.*$/, '').trimEnd()
}

/** Why a subnet file is invalid. */
export type SubnetEnvProblem = { readonly variable: string; readonly message: string; readonly hint: string }

/**
 * The subnet of the last run; host bits are dropped. `undefined` in a file that has none.
 *
 * @returns an error if a value is not a valid CIDR, or is a comma-separated list of them
 */
export function parsePreviousSubnet(text: string): Result<Subnet | undefined, SubnetEnvProblem> {
  const variables = parseEnvFile(text)
  const v4 = readNet(variables, 'FLANNEL_SUBNET', parseNet4)
  if (!v4.ok) return v4
  const v6 = readNet(variables, 'FLANNEL_IPV6_SUBNET', parseNet6)
  if (!v6.ok) return v6
  if (v4.value === undefined && v6.value === undefined) return ok(undefined)
  return ok({ v4: v4.value, v6: v6.value })
}

/**
 * Parses a subnet file.
 * @returns a problem if it has no subnet or an invalid value
 */
export function parseSubnetEnv(text: string): Result<SubnetEnv, SubnetEnvProblem> {
  const variables = parseEnvFile(text)
  const network = readNet(variables, 'FLANNEL_NETWORK', parseNet4)
  if (!network.ok) return network
  const ipv6Network = readNet(variables, 'FLANNEL_IPV6_NETWORK', parseNet6)
  if (!ipv6Network.ok) return ipv6Network
  const subnet = parsePreviousSubnet(text)
  if (!subnet.ok) return subnet
  if (subnet.value === undefined) return problem('FLANNEL_SUBNET', 'it is not there')
  const mtu = Number(variables.get('FLANNEL_MTU') ?? Number.NaN)
  if (!Number.isInteger(mtu) || mtu < 1) return problem('FLANNEL_MTU', 'it must be a whole number above 0')
  const ipMasq = variables.get('FLANNEL_IPMASQ')
  if (ipMasq !== 'true' && ipMasq !== 'false') return problem('FLANNEL_IPMASQ', 'it must be true or false')
  const { v4, v6 } = subnet.value
  const networks = { network: network.value, subnet: v4, ipv6Network: ipv6Network.value, ipv6Subnet: v6 }
  return ok({ ...networks, mtu, ipMasq: ipMasq === 'true' })
}

function readNet<Net>(
  variables: ReadonlyMap<string, string>,
  variable: string,
  parse: (text: string) => Net | undefined,
): Result<Net | undefined, SubnetEnvProblem> {
  const text = variables.get(variable)
  if (text === undefined || text === '') return ok(undefined)
  const net = parse(text)
  if (net !== undefined) return ok(net)
  const found = text.includes(',') ? 'one subnet is expected' : 'an address and a length are expected'
  return problem(variable, `${found}, found ${JSON.stringify(text)}`)
}

const problem = (variable: string, what: string): Result<never, SubnetEnvProblem> =>
  err({ variable, message: `${variable} of the subnet file: ${what}`, hint: 'correct the file, or remove it' })
