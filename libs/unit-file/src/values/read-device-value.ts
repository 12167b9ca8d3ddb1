/** Parses cgroup options for devices, ports, interfaces and BPF programs as systemd 252 does, with its messages. */
import {
  colonSeparatedSyntax,
  extractFirstWord,
  quotedWordSyntax,
  unquotedWordSyntax,
  wordSet,
} from '../syntax/words.ts'
import { isAddressPrefix, isInterfaceName, isPortRange } from './address.ts'
import { parseInteger, parseSize, parseTimeSpan } from './scalars.ts'
import {
  acceptedValue,
  acceptOrIgnore,
  checkAnyPath,
  createWordListParser,
  expandPath,
  ignoredValue,
  type ParsedValue,
  type TextOrFinding,
  trailingGarbageMessage,
  type ValueInput,
  type ValueParsers,
  warningFinding,
} from './value-parser.ts'

/**
 * Parses a device path followed by a second value that extends to the end of the line.
 *
 * @param nouns what systemd's messages call the two parts
 * @param complaintAbout returns systemd's message if the second value is invalid
 */
function deviceAndValue(
  input: ValueInput,
  nouns: readonly [string, string],
  complaintAbout: (rest: string) => string | undefined,
): ParsedValue {
  const { value } = input
  const first = extractFirstWord(value, 0, quotedWordSyntax)
  if (!first.ok)
    return ignoredValue(`Failed to extract ${nouns.join(' and ')} from '${value}', ignoring.`, 'bad-syntax')
  const rest = value.slice(first.value?.rest ?? value.length)
  if (rest === '') return ignoredValue(`Invalid ${nouns.join(' or ')} specified in '${value}', ignoring.`)
  const path = expandPath(input, first.value?.word ?? '', "'", checkAnyPath)
  if (typeof path !== 'string') return ignoredValue(path)
  const complaint = complaintAbout(rest)
  return complaint === undefined ? acceptedValue(`${path} ${rest}`) : ignoredValue(complaint)
}

/** Whether the key is a legacy one that `IO…=` replaced. */
const isBlockIo = ({ key }: ValueInput): boolean => key.startsWith('BlockIO')

/** Checks the device of `DeviceAllow=`: a device node, or a group such as `char-pts`. */
function checkDevice(key: string, device: string): TextOrFinding {
  if (/^(?:block|char)-/.test(device)) return device
  const path = checkAnyPath(key, device)
  if (typeof path !== 'string' || /^\/(?:dev|run\/systemd\/inaccessible)(?:$|\/[^/])/.test(path)) return path
  return warningFinding(`Invalid device node path '${path}', ignoring.`, 'bad-path')
}

const attachTypes = wordSet(`ingress egress sock_create sock_ops device bind4 bind6 connect4 connect6 post_bind4
  post_bind6 sendmsg4 sendmsg6 sysctl recvmsg4 recvmsg6 getsockopt setsockopt`)

export const deviceParsers: ValueParsers = {
  'device and weight': (input) =>
    deviceAndValue(input, [isBlockIo(input) ? 'device node' : 'device path', 'weight'], (rest) => {
      const weight = parseInteger(rest, isBlockIo(input) ? { min: 10, max: 1000 } : { min: 1, max: 10_000 })
      const complaint = isBlockIo(input) ? `Invalid block IO weight '${rest}'` : `IO weight '${rest}' invalid`
      return weight.ok ? undefined : `${complaint}, ignoring: ${weight.error.message}`
    }),
  'device and bandwidth, base 1000': (input) =>
    deviceAndValue(input, ['device node', 'bandwidth'], (rest) => {
      const size = parseSize(rest, 1000n)
      if ((size.ok && size.value > 0n) || (rest === 'infinity' && !isBlockIo(input))) return undefined
      return `Invalid ${isBlockIo(input) ? 'Block IO Bandwidth' : 'IO limit'} '${rest}', ignoring.`
    }),
  'device and time span': (input) =>
    deviceAndValue(input, ['device path', 'latency'], (rest) =>
      parseTimeSpan(rest) === undefined ? `Failed to parse timer value, ignoring: ${rest}` : undefined,
    ),
  'device and access': (input) => {
    const first = extractFirstWord(input.value, 0, quotedWordSyntax)
    if (!first.ok || first.value === undefined) {
      return ignoredValue(`Failed to extract device path and rights from '${input.value}', ignoring.`, 'bad-syntax')
    }
    const path = expandPath(input, first.value.word, "'", checkDevice)
    if (typeof path !== 'string') return ignoredValue(path)
    const rights = input.value.slice(first.value.rest)
    if (!/^[rwm]*$/.test(rights)) return ignoredValue(`Invalid device rights '${rights}', ignoring.`)
    return acceptedValue(rights === '' ? path : `${path} ${rights}`)
  },
  'address prefixes': createWordListParser(unquotedWordSyntax, (word) =>
    /^(?:any|localhost|link-local|multicast)$/.test(word) || isAddressPrefix(word)
      ? word
      : warningFinding(`Address prefix is invalid, ignoring assignment: ${word}`),
  ),
  interfaces: (input) => {
    const deny = input.value.startsWith('~') ? '~' : ''
    const check = (word: string) =>
      isInterfaceName(word) ? deny + word : warningFinding(`Invalid interface name, ignoring: ${word}`)
    const parse = createWordListParser(quotedWordSyntax, check, () => trailingGarbageMessage(input))
    return parse({ ...input, value: input.value.slice(deny.length) })
  },
  // `[ipv4|ipv6:][tcp|udp:]any|PORT|PORT-PORT`
  'socket bind rules': ({ key, value }) => {
    const ports = value.replace(/^(?:ipv4|ipv6)(?::|$)/, '').replace(/^(?:tcp|udp)(?::|$)/, '')
    const isRule = (ports === '' && !value.endsWith(':')) || ports === 'any' || isPortRange(ports)
    return isRule ? acceptedValue(value) : ignoredValue(`Unable to parse ${key}= assignment, ignoring: ${value}`)
  },
  // `BPFProgram=`
  'type:path': (input) => {
    const { key, value } = input
    const first = extractFirstWord(value, 0, colonSeparatedSyntax)
    const { word = '', rest = value.length } = (first.ok && first.value) || {}
    if (rest >= value.length) return ignoredValue(`Invalid syntax in ${key}=, ignoring: ${value}`, 'bad-syntax')
    if (!attachTypes.has(word)) return ignoredValue(`Unknown BPF attach type=${word}, ignoring: ${value}`)
    return acceptOrIgnore(expandPath(input, value.slice(rest), "'"), `${word}:`)
  },
}
