/**
 * Parsers for the cgroup options about devices, ports, interfaces and BPF programs, as in systemd 252 and with its
 * messages.
 */

import { firstWord, plainWords, quotedWords } from '../syntax/words.ts'
import { isAddressPrefix, isInterfaceName, isPortRange } from './address.ts'
import { resetFindings } from './obsolete-keys.ts'
import { parseInteger, parseSize, parseTimeSpan } from './scalars.ts'
import type { ValueFinding } from './unit-message.ts'
import {
  accepted,
  ignored,
  invalidSyntax,
  type ParsedValue,
  type Reader,
  type Readers,
  readAnyPath,
  readPath,
  readWords,
  specifierFinding,
  type ValueInput,
  warning,
} from './value-reading.ts'

/** Parses a device path followed by a second value that extends to the end of the line. */
function readDeviceAnd(
  input: ValueInput,
  names: { readonly extract: string; readonly invalid: string },
  readRest: (rest: string) => ValueFinding | undefined,
): ParsedValue {
  const first = firstWord(input.value, 0, quotedWords)
  if (!first.ok)
    return ignored(warning(`Failed to extract ${names.extract} from '${input.value}', ignoring.`, 'bad-syntax'))
  const rest = first.value === undefined ? '' : input.value.slice(first.value.rest)
  if (first.value === undefined || rest === '') {
    return ignored(`Invalid ${names.invalid} specified in '${input.value}', ignoring.`)
  }
  const device = input.expand(first.value.word)
  if (!device.ok) {
    return ignored(specifierFinding(`'${first.value.word}'`, device.error))
  }
  const path = readAnyPath(input.key, device.value)
  if (typeof path !== 'string') return ignored(path)
  const complaint = readRest(rest)
  return complaint === undefined ? accepted(`${path} ${rest}`) : ignored(complaint)
}

/** Whether the key is a legacy one that `IO…=` replaced. systemd warns about that before it parses the value. */
const isBlockIo = (key: string): boolean => key.startsWith('BlockIO')

function withAdvice(input: ValueInput, reading: ParsedValue): ParsedValue {
  if (!isBlockIo(input.key)) return reading
  return { ...reading, findings: [...resetFindings(input.key), ...reading.findings] }
}

/** `IODeviceWeight=` and the obsolete `BlockIODeviceWeight=`. */
const deviceAndWeight: Reader = (input) => {
  const [min, max] = isBlockIo(input.key) ? [10, 1000] : [1, 10_000]
  const device = isBlockIo(input.key) ? 'device node' : 'device path'
  const names = { extract: `${device} and weight`, invalid: `${device} or weight` }
  const reading = readDeviceAnd(input, names, (rest) => {
    const weight = parseInteger(rest, { min, max })
    if (weight.ok) return undefined
    const kind = isBlockIo(input.key) ? 'Invalid block IO weight' : 'IO weight'
    return warning(`${kind} '${rest}'${isBlockIo(input.key) ? '' : ' invalid'}, ignoring: ${weight.error.message}`)
  })
  return withAdvice(input, reading)
}

/** `IOReadBandwidthMax=` and its like. */
const deviceAndBandwidth: Reader = (input) => {
  const names = { extract: 'device node and bandwidth', invalid: 'device node or bandwidth' }
  const reading = readDeviceAnd(input, names, (rest) => {
    if (rest === 'infinity' && !isBlockIo(input.key)) return undefined
    const size = parseSize(rest, 1000n)
    if (size.ok && size.value > 0n) return undefined
    return warning(`Invalid ${isBlockIo(input.key) ? 'Block IO Bandwidth' : 'IO limit'} '${rest}', ignoring.`)
  })
  return withAdvice(input, reading)
}

/** `IODeviceLatencyTargetSec=`. */
const deviceAndTime: Reader = (input) =>
  readDeviceAnd(input, { extract: 'device path and latency', invalid: 'device path or latency' }, (rest) =>
    parseTimeSpan(rest) === undefined ? warning(`Failed to parse timer value, ignoring: ${rest}`) : undefined,
  )

const isDeviceNode = (path: string): boolean =>
  path === '/dev' || /^\/(?:dev|run\/systemd\/inaccessible)\/[^/]/.test(path) || path === '/run/systemd/inaccessible'

/** `DeviceAllow=`. */
const deviceAndAccess: Reader = (input) => {
  const first = firstWord(input.value, 0, quotedWords)
  if (!first.ok || first.value === undefined) {
    return ignored(warning(`Failed to extract device path and rights from '${input.value}', ignoring.`, 'bad-syntax'))
  }
  const device = input.expand(first.value.word)
  if (!device.ok) {
    return ignored(specifierFinding(`'${first.value.word}'`, device.error))
  }
  const isGroup = /^(?:block|char)-/.test(device.value)
  const path = isGroup ? device.value : readAnyPath(input.key, device.value)
  if (typeof path !== 'string') return ignored(path)
  if (!isGroup && !isDeviceNode(path))
    return ignored(warning(`Invalid device node path '${path}', ignoring.`, 'bad-path'))
  const rights = input.value.slice(first.value.rest)
  if (!/^[rwm]*$/.test(rights)) return ignored(`Invalid device rights '${rights}', ignoring.`)
  return accepted(rights === '' ? path : `${path} ${rights}`)
}

/** `IPAddressAllow=` and `IPAddressDeny=`. */
const addressPrefixes: Reader = (input) =>
  readWords(input, plainWords, invalidSyntax, (word) =>
    /^(?:any|localhost|link-local|multicast)$/.test(word) || isAddressPrefix(word)
      ? word
      : warning(`Address prefix is invalid, ignoring assignment: ${word}`),
  )

/** `RestrictNetworkInterfaces=`. */
const interfaceNames: Reader = (input) => {
  const isDenied = input.value.startsWith('~')
  const names = { ...input, value: isDenied ? input.value.slice(1) : input.value }
  const reading = readWords(
    names,
    quotedWords,
    () => `Trailing garbage in ${input.key}, ignoring: ${input.value}`,
    (word) => (isInterfaceName(word) ? word : warning(`Invalid interface name, ignoring: ${word}`)),
  )
  return isDenied && reading.values !== undefined
    ? { ...reading, values: reading.values.map((name) => `~${name}`) }
    : reading
}

/** `SocketBindAllow=` and `SocketBindDeny=`: `[ipv4|ipv6:][tcp|udp:]any|PORT|PORT-PORT`. */
const socketBindRule: Reader = ({ key, value }) => {
  const ports = value.replace(/^(?:ipv4|ipv6)(?::|$)/, '').replace(/^(?:tcp|udp)(?::|$)/, '')
  const isRule = (ports === '' && !value.endsWith(':')) || ports === 'any' || isPortRange(ports)
  return isRule ? accepted(value) : ignored(`Unable to parse ${key}= assignment, ignoring: ${value}`)
}

const attachTypes = new Set(
  `ingress egress sock_create sock_ops device bind4 bind6 connect4 connect6 post_bind4 post_bind6 sendmsg4 sendmsg6
   sysctl recvmsg4 recvmsg6 getsockopt setsockopt`.split(/\s+/),
)

/** `BPFProgram=`. */
const bpfProgram: Reader = ({ key, value, expand }) => {
  const first = firstWord(value, 0, { ...plainWords, separators: ':' })
  const rest = first.ok && first.value !== undefined ? value.slice(first.value.rest) : ''
  if (!first.ok || first.value === undefined || rest === '') {
    return ignored(warning(`Invalid syntax in ${key}=, ignoring: ${value}`, 'bad-syntax'))
  }
  const { word } = first.value
  if (!attachTypes.has(word)) return ignored(`Unknown BPF attach type=${word}, ignoring: ${value}`)
  const text = expand(rest)
  if (!text.ok) {
    return ignored(specifierFinding(`'${rest}'`, text.error))
  }
  const path = readPath(key, text.value)
  return typeof path === 'string' ? accepted(`${word}:${path}`) : ignored(path)
}

/** The parsers by option type. */
export const deviceReaders: Readers = {
  'address prefixes': addressPrefixes,
  'device and access': deviceAndAccess,
  'device and bandwidth, base 1000': deviceAndBandwidth,
  'device and time span': deviceAndTime,
  'device and weight': deviceAndWeight,
  interfaces: interfaceNames,
  'socket bind rules': socketBindRule,
  'type:path': bpfProgram,
}
