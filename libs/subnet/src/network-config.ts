/**
 * Parses the network configuration at `PREFIX/config`, with the defaults, bounds and errors of the original flannel
 * (docs/rules/flannel.md §2). A profile selects the rules of one release. The default profile validates as 0.17 does,
 * requires `Network`, and warns where 0.9 would differ.
 */

import type { JsonObject } from '@cluster/prelude'
import { err, argumentRules as is, ok, type Result } from '@cluster/prelude'
import {
  type ConfigProblem,
  type FlannelVersionRules,
  parseBackendField,
  parseConfigFields,
  unknownFieldWarnings,
} from './config-fields.ts'
import { validate } from './errors.ts'
import type { Ip4, Ip6, Net4, Net6 } from './ip-net.ts'
import { validateIpv4Config, validateIpv6Config } from './network-rules.ts'

/** The validation rules to apply: ours, or those of a flannel release. `v0.9.1` covers 0.2 to 0.9. */
export type ConfigValidationProfile = 'ours' | 'v0.9.1' | 'v0.17.0' | 'v0.20.2' | 'v0.28.9'

/** The IPv6 half of a configuration. */
export type Ipv6Config = {
  readonly network: Net6
  readonly subnetLength: number
  /** The first address of the lowest subnet that may be allocated. */
  readonly subnetMin: Ip6
  /** The first address of the highest subnet that may be allocated. */
  readonly subnetMax: Ip6
}

/** A configuration with all defaults filled in. */
export type NetworkConfig = {
  /** If false, the four IPv4 fields are as written, without defaults or validation. */
  readonly enableIpv4: boolean
  readonly network: Net4
  /** Prefix length of each machine's subnet. */
  readonly subnetLength: number
  /** The first address of the lowest subnet that may be allocated. */
  readonly subnetMin: Ip4
  /** The first address of the highest subnet that may be allocated. */
  readonly subnetMax: Ip4
  /** Present when IPv6 is enabled. */
  readonly ipv6?: Ipv6Config | undefined
  readonly enableNftables: boolean
  /** `Backend.Type` as written, with its letter case kept; `udp` when Backend is absent, empty when it has no Type. */
  readonly backendType: string
  /** The members of Backend; empty when it is absent or null. */
  readonly backend: JsonObject
  /** Backend as written, white space included; absent when it was not given. */
  readonly backendText?: string | undefined
}

/** A parsed configuration, with warnings for the operator. */
export type ParsedNetworkConfig = { readonly config: NetworkConfig; readonly warnings: readonly string[] }

const profiles: Readonly<Record<ConfigValidationProfile, FlannelVersionRules>> = {
  ours: { sanity: 'strict', needsNetwork: true, ipv6: true, nftables: true, lowerCase: false },
  'v0.9.1': { sanity: 'loose', needsNetwork: false, ipv6: false, nftables: false, lowerCase: false },
  'v0.17.0': { sanity: 'strict', needsNetwork: false, ipv6: true, nftables: false, lowerCase: false },
  'v0.20.2': { sanity: 'strict', needsNetwork: true, ipv6: true, nftables: false, lowerCase: true },
  'v0.28.9': { sanity: 'strict', needsNetwork: true, ipv6: true, nftables: true, lowerCase: true },
}

/**
 * Parses and validates a network configuration.
 * @param profile the rules to apply; default `ours`
 * @throws SubnetError `subnet/invalid-argument`
 */
export function parseNetworkConfig(
  text: string,
  profile: ConfigValidationProfile = 'ours',
): Result<ParsedNetworkConfig, ConfigProblem> {
  validate.argument('text', text, is.string)
  validate.argument('profile', profile, is.oneOf(Object.keys(profiles)))
  const reading = parseUnder(text, profiles[profile])
  if (profile !== 'ours') return reading.ok ? ok({ config: reading.value, warnings: [] }) : reading
  const original = parseUnder(text, profiles['v0.9.1'])
  const unknown = unknownFieldWarnings(text)
  if (reading.ok) return ok({ config: reading.value, warnings: [...warningsOf(reading.value, original), ...unknown] })
  const { error } = reading
  const difference = original.ok ? ' (flanneld 0.9 accepts this text; we do not)' : ''
  return err({ ...error, hint: `${[error.hint, ...unknown].join('; ')}${difference}` })
}

/** Warnings for a valid configuration that allocates nothing, or that flanneld 0.9 would read differently. */
function warningsOf(config: NetworkConfig, original: Result<NetworkConfig, ConfigProblem>): readonly string[] {
  const { enableIpv4, ipv6, subnetLength } = config
  const warnings: string[] = []
  if (!original.ok) warnings.push(`flanneld 0.9 refuses this configuration: ${original.error.message}`)
  else if (enableIpv4 && original.value.subnetLength !== subnetLength)
    warnings.push(
      `flanneld 0.9 gives out subnets of length ${original.value.subnetLength} here, we of length ${subnetLength}: ` +
        'set SubnetLen, so that all machines of the network agree',
    )
  if (!enableIpv4) warnings.push('flanneld 0.9 does not know EnableIPv4: it gives out IPv4 subnets nevertheless')
  if (!enableIpv4 && ipv6 === undefined) warnings.push('neither IPv4 nor IPv6 is enabled: no subnet can be given out')
  if (enableIpv4 && config.subnetMin > config.subnetMax)
    warnings.push('SubnetMin is above SubnetMax: no subnet can be given out')
  if (ipv6 !== undefined) warnings.push('flanneld 0.9 knows no IPv6: it sees only the IPv4 half of a lease')
  if (ipv6 !== undefined && ipv6.subnetMin > ipv6.subnetMax)
    warnings.push('IPv6SubnetMin is above IPv6SubnetMax: no subnet can be given out')
  return warnings
}

function parseUnder(text: string, rules: FlannelVersionRules): Result<NetworkConfig, ConfigProblem> {
  const read = parseConfigFields(text, rules)
  if (!read.ok) return read
  const { enableIpv4, enableIpv6, enableNftables, backendText } = read.value
  const ipv4 = enableIpv4 ? validateIpv4Config(read.value.ipv4, rules) : ok(read.value.ipv4)
  if (!ipv4.ok) return ipv4
  const ipv6 = enableIpv6 ? validateIpv6Config(read.value.ipv6, rules) : ok(undefined)
  if (!ipv6.ok) return ipv6
  const backend = parseBackendField(backendText)
  if (!backend.ok) return backend
  return ok({ enableIpv4, ...ipv4.value, ipv6: ipv6.value, enableNftables, ...backend.value, backendText })
}
