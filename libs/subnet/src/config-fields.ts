/**
 * Reads the fields of a network configuration, before defaults and validation. As in the original flannel, names are
 * case-insensitive, the last duplicate wins, and escapes in addresses are not decoded. Source: docs/rules/flannel.md
 * §2.
 */
import { isJsonObject } from '@cluster/go-text'
import type { JsonObject } from '@cluster/prelude'
import { err, excerpt, nearestWord, ok, type Result } from '@cluster/prelude'
import {
  type Ip4,
  type Ip6,
  type Net4,
  type Net6,
  parseIp4,
  parseIp6,
  parseNet4,
  parseNet6,
  toIp6,
  toNet4,
  unsetIp4,
} from './ip-net.ts'
import { findJsonSyntaxError, lineAndColumn } from './json-fault.ts'
import { isJsonTooDeep, jsonDepthMax, jsonMembers, knownJsonMembers, matchFieldName, parseJson } from './json-text.ts'
import { stripQuotes } from './lease.ts'

/** Why a network configuration is invalid. */
export type ConfigProblem = {
  /** `rule`: a constraint on lengths or bounds is violated; the message is exactly that of the flannel release. */
  readonly kind: 'bad-json' | 'bad-cidr' | 'bad-ip' | 'bad-backend' | 'rule'
  /** Names the setting, the expected value and the value that was found. */
  readonly message: string
  /** A remedy for the operator. */
  readonly hint: string
}

/** The differences in validation between flannel releases. */
export type FlannelVersionRules = {
  /**
   * `loose` checks only that a subnet fits into the network. `strict` also requires four subnets, aligned bounds and
   * valid lengths.
   */
  readonly sanity: 'loose' | 'strict'
  /** Whether an absent Network, or 0.0.0.0/0, is refused. */
  readonly needsNetwork: boolean
  readonly ipv6: boolean
  readonly nftables: boolean
  /** Whether this flannel release starts two of its validation messages with a lower-case letter. */
  readonly lowerCase: boolean
}

/** The settings of one address family as written; length 0 and address 0 mean "not set". */
export type IpFamilyConfigFields<Net, Ip> = {
  readonly network: Net
  readonly subnetLength: number
  readonly subnetMin: Ip
  readonly subnetMax: Ip
}

/** The fields of a configuration as written, before defaults and validation. */
export type ConfigFields = {
  readonly enableIpv4: boolean
  readonly enableIpv6: boolean
  readonly enableNftables: boolean
  readonly ipv4: IpFamilyConfigFields<Net4, Ip4>
  readonly ipv6: IpFamilyConfigFields<Net6 | undefined, Ip6>
  readonly backendText?: string | undefined
}

const unset: ConfigFields = {
  enableIpv4: true,
  enableIpv6: false,
  enableNftables: false,
  ipv4: { network: toNet4(unsetIp4, 0), subnetLength: 0, subnetMin: unsetIp4, subnetMax: unsetIp4 },
  ipv6: { network: undefined, subnetLength: 0, subnetMin: toIp6(0n), subnetMax: toIp6(0n) },
}

/** Parses one field. An invalid address stops parsing at once; a wrong JSON type is reported only at the end. */
type Reader = (members: ConfigFields, text: string, name: string) => Result<ConfigFields, ConfigProblem>

const readAddress =
  (family: 'ipv4' | 'ipv6', field: 'network' | 'subnetMin' | 'subnetMax', example: string): Reader =>
  (members, text, name) => {
    const [parseNet, parseIp] = family === 'ipv4' ? [parseNet4, parseIp4] : [parseNet6, parseIp6]
    const value = (field === 'network' ? parseNet : parseIp)(stripQuotes(text))
    if (value === undefined) return (field === 'network' ? badCidr : badIp)(name, text, example)
    return ok({ ...members, [family]: { ...members[family], [field]: value } })
  }

/** Parses a subnet length field, which must be a decimal integer below 2^64. `null` leaves the field unchanged. */
const readLength =
  (family: 'ipv4' | 'ipv6'): Reader =>
  (members, text, name) => {
    if (text === 'null') return ok(members)
    if (!/^\d{1,20}$/.test(text) || BigInt(text) >= 1n << 64n) return badType(name, text, 'a whole number in digits')
    return ok({ ...members, [family]: { ...members[family], subnetLength: Number(text) } })
  }

const readSwitch =
  (field: 'enableIpv4' | 'enableIpv6' | 'enableNftables'): Reader =>
  (members, text, name) => {
    if (text === 'null') return ok(members)
    if (text !== 'true' && text !== 'false') return badType(name, text, 'true or false')
    return ok({ ...members, [field]: text === 'true' })
  }

const readers: Readonly<Record<string, Reader>> = {
  Network: readAddress('ipv4', 'network', '10.5.0.0/16'),
  SubnetMin: readAddress('ipv4', 'subnetMin', '10.5.1.0'),
  SubnetMax: readAddress('ipv4', 'subnetMax', '10.5.255.0'),
  SubnetLen: readLength('ipv4'),
  Backend: (members, text) => ok({ ...members, backendText: text }),
}

const ipv6Readers: typeof readers = {
  EnableIPv4: readSwitch('enableIpv4'),
  EnableIPv6: readSwitch('enableIpv6'),
  IPv6Network: readAddress('ipv6', 'network', 'fc00:5::/48'),
  IPv6SubnetMin: readAddress('ipv6', 'subnetMin', 'fc00:5:0:1::'),
  IPv6SubnetMax: readAddress('ipv6', 'subnetMax', 'fc00:5:0:ff::'),
  IPv6SubnetLen: readLength('ipv6'),
}

const nftablesReaders: typeof readers = { EnableNFTables: readSwitch('enableNftables') }

/** Parses the network configuration's fields that the selected flannel release knows, and ignores the others. */
export function parseConfigFields(text: string, rules: FlannelVersionRules): Result<ConfigFields, ConfigProblem> {
  if (text.length > configLengthMax) return badJson(`the configuration is longer than ${configLengthMax} characters`)
  const fault = findJsonSyntaxError(text)
  if (fault !== undefined) return badJson(`the configuration is not JSON: ${fault.text}`, fault.hint)
  if (isJsonTooDeep(text)) return badJson(`the configuration has more than ${jsonDepthMax} levels`)
  const value = parseJson(text)
  if (value === null) return ok(unset)
  if (!isJsonObject(value)) return badJson('the configuration is JSON, but not an object')
  const known = { ...readers, ...(rules.ipv6 ? ipv6Readers : {}), ...(rules.nftables ? nftablesReaders : {}) }
  let members = unset
  let wrongType: Result<ConfigFields, ConfigProblem> | undefined
  for (const member of knownJsonMembers(text, Object.keys(known))) {
    const read = known[member.name]?.(members, member.text, member.name)
    if (read === undefined || read.ok) {
      members = read?.value ?? members
      continue
    }
    const complaint = err({ ...read.error, message: `${read.error.message}, in ${lineAndColumn(text, member.at)}` })
    if (read.error.kind !== 'bad-json') return complaint
    wrongType ??= complaint
  }
  return wrongType ?? ok(members)
}

/** Longest text that is read as a configuration, in UTF-16 units. */
export const configLengthMax = 2 ** 20

/** The maximum number of unknown configuration fields that the warnings name. */
const unknownNamedMax = 5

const settingNames = Object.keys({ ...readers, ...ipv6Readers, ...nftablesReaders })

/** A warning for each field that no flannel release knows. The original ignores them, so they cannot be errors. */
export function unknownFieldWarnings(text: string): readonly string[] {
  if (text.length > configLengthMax || !isJsonObject(parseJson(text))) return []
  const unknown = jsonMembers(text).filter(({ name }) => matchFieldName(settingNames, name) === undefined)
  const words = unknown.slice(0, unknownNamedMax).map(({ name, at }) => {
    const meant = nearestWord(name.slice(0, 100), settingNames)
    const question = meant === undefined ? '' : `: did you mean ${meant}?`
    return `"${excerpt(name)}" in ${lineAndColumn(text, at)} is no setting and has no effect${question}`
  })
  const more = unknown.length - words.length
  return more === 0 ? words : [...words, `${more} more members are no settings and have no effect`]
}

/** Parses the `Backend` object into its type and its fields. */
export function parseBackendField(
  text: string | undefined,
): Result<{ readonly backendType: string; readonly backend: JsonObject }, ConfigProblem> {
  if (text === undefined) return ok({ backendType: 'udp', backend: {} })
  const value = parseJson(text)
  if (value === null) return ok({ backendType: '', backend: {} })
  if (!isJsonObject(value)) return badBackend(`it must be an object, found ${excerpt(text)}`)
  let backendType = ''
  for (const { text: typeText } of knownJsonMembers(text, ['Type'])) {
    const type = parseJson(typeText)
    if (typeof type === 'string') backendType = type
    else if (type !== null) return badBackend(`its Type must be a string, found ${excerpt(typeText)}`)
  }
  return ok({ backendType, backend: value })
}

const badJson = (
  message: string,
  hint = 'write an object such as {"Network": "10.5.0.0/16"}',
): Result<never, ConfigProblem> => err({ kind: 'bad-json', message, hint })

const badType = (name: string, found: string, expected: string): Result<never, ConfigProblem> =>
  err({ kind: 'bad-json', message: `${name} must be ${expected}, found ${excerpt(found)}`, hint: `correct ${name}` })

const badCidr = (name: string, found: string, example: string): Result<never, ConfigProblem> =>
  err({
    kind: 'bad-cidr',
    message: `invalid CIDR address: ${excerpt(stripQuotes(found))}`,
    hint: `write ${name} as an address and a length, such as "${example}"`,
  })

const badIp = (name: string, found: string, example: string): Result<never, ConfigProblem> =>
  err({
    kind: 'bad-ip',
    message: `Invalid IP address format: ${name} is ${excerpt(found)}`,
    hint: `write ${name} as an address, such as "${example}"`,
  })

const badBackend = (text: string): Result<never, ConfigProblem> =>
  err({
    kind: 'bad-backend',
    message: `error decoding Backend property of config: ${text}`,
    hint: 'write Backend as an object with a Type, such as {"Type": "vxlan"}',
  })
