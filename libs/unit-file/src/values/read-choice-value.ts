/** Parsers for booleans, enumerations and sets of names, as in systemd 252 and with its messages. */

import { quotedWordSyntax, unquotedWordSyntax, wordList, wordSet, wordsUntilError } from '../syntax/words.ts'
import { parseBoolean, parseInteger } from './scalars.ts'
import {
  acceptedValue,
  createSingleValueParser,
  createWordListParser,
  errorFinding,
  fatalValue,
  ignoredValue,
  type TextOrFinding,
  trailingGarbageMessage,
  type ValueParser,
  type ValueParsers,
  warningFinding,
} from './value-parser.ts'

const emergencyActions = `none reboot reboot-force reboot-immediate poweroff poweroff-force poweroff-immediate exit
  exit-force`

const jobModes = `fail replace replace-irreversibly isolate flush ignore-dependencies ignore-requirements triggering`

/** For each enumerated key: systemd's error message and the allowed values. */
const enumerations: Readonly<Record<string, readonly [complaint: string, words: string]>> = {
  Type: ['Failed to parse service type', 'simple forking exec oneshot dbus notify idle'],
  Restart: [
    'Failed to parse service restart specifier',
    'no on-success on-failure on-abnormal on-watchdog on-abort always',
  ],
  ExitType: ['Failed to parse service exit type', 'main cgroup'],
  NotifyAccess: ['Failed to parse notify access specifier', 'none main exec all'],
  KillMode: ['Failed to parse kill mode specification', 'control-group process mixed none'],
  CollectMode: ['Failed to parse garbage collection mode', 'inactive inactive-or-failed'],
  OnFailureJobMode: ['Failed to parse job mode', jobModes],
  OnSuccessJobMode: ['Failed to parse job mode', jobModes],
  FailureAction: ['Failed to parse FailureAction=', emergencyActions],
  SuccessAction: ['Failed to parse SuccessAction=', emergencyActions],
  StartLimitAction: ['Failed to parse StartLimitAction=', emergencyActions],
  JobTimeoutAction: ['Failed to parse JobTimeoutAction=', emergencyActions],
  DevicePolicy: ['Failed to parse device policy', 'auto closed strict'],
  KeyringMode: ['Failed to parse keyring mode', 'inherit private shared'],
  ManagedOOMPreference: ['Failed to parse ManagedOOMPreference=', 'none avoid omit'],
  ManagedOOMSwap: ['Invalid syntax', 'auto kill'],
  ManagedOOMMemoryPressure: ['Invalid syntax', 'auto kill'],
  OOMPolicy: ['Failed to parse OOM policy', 'continue stop kill'],
  ProcSubset: ['Failed to parse /proc/ subset mode', 'all pid'],
  ProtectProc: ['Failed to parse /proc/ protection mode', 'default noaccess invisible ptraceable'],
  TimeoutStartFailureMode: ['Failed to parse timeout failure mode', 'terminate abort kill'],
  TimeoutStopFailureMode: ['Failed to parse timeout failure mode', 'terminate abort kill'],
  UtmpMode: ['Failed to parse utmp mode', 'init login user'],
  Timestamping: ['Failed to parse timestamping precision', 'off us usec µs ns nsec'],
  MountFlags: ['Failed to parse mount flag', 'shared slave private'],
  BindIPv6Only: ['Failed to parse bind IPv6 only value', 'default both ipv6-only'],
  SocketProtocol: ['Failed to parse socket protocol', 'udplite sctp'],
  CPUSchedulingPolicy: ['Failed to parse CPU scheduling policy', 'other batch idle fifo rr'],
  IOSchedulingClass: ['Failed to parse IO scheduling class', 'none realtime best-effort idle'],
  NUMAPolicy: ['Invalid NUMA policy type', 'default preferred bind interleave local'],
  ProtectHome: ['Failed to parse protect home value', 'read-only tmpfs'],
  ProtectSystem: ['Failed to parse protect system value', 'full strict'],
  RuntimeDirectoryPreserve: ['Failed to parse runtime directory preserve mode', 'restart'],
}

/** Enumerations that also accept a number, with its maximum. */
const enumerationNumbers: Readonly<Record<string, number>> = {
  CPUSchedulingPolicy: 2_147_483_647,
  IOSchedulingClass: 8,
}

/** Enumerations that also accept a boolean, although their type does not say so. */
const booleanEnumerations = new Set(['BindIPv6Only', 'Timestamping'])

/** The allowed values of an enumerated key; undefined for other keys. */
export const enumValuesForKey = (key: string): readonly string[] | undefined => enumerations[key]?.[1].split(/\s+/)

/** Parses the value of an enumerated key: one of its keywords or, for some keys, a number or a boolean. */
const enumeration: ValueParser = ({ key, value, option }) => {
  const known = enumerations[key]
  if (known === undefined) return acceptedValue(value)
  const [complaint, words] = known
  const isWord = words.split(/\s+/).includes(value)
  const numberMax = enumerationNumbers[key]
  const isNumber = numberMax !== undefined && parseInteger(value, { min: 0, max: numberMax }).ok
  const takesBoolean = option.type !== 'enum' || booleanEnumerations.has(key)
  if (!isWord && !isNumber && !(takesBoolean && parseBoolean(value) !== undefined)) {
    return ignoredValue(`${complaint}, ignoring: ${value}`)
  }
  if (key !== 'KillMode' || value !== 'none') return acceptedValue(value)
  const advice = warningFinding(
    "Unit uses KillMode=none. This is unsafe, as it disables systemd's process lifecycle management for the service. Please update the service to use a safer KillMode=, such as 'mixed' or 'control-group'. Support for KillMode=none is deprecated and will eventually be removed.",
    'obsolete',
  )
  return { values: [value], findings: [advice] }
}

/** The syslog levels, in the order of their numbers. */
export const logLevels = wordList('emerg alert crit err warning notice info debug')

const logFacilities = wordList(`kern user mail daemon auth syslog lpr news uucp cron authpriv ftp local0 local1 local2
  local3 local4 local5 local6 local7`)

const typesOfService = wordList('low-delay throughput reliability low-cost')

/** Builds a parser for one of the names, or a number from 0 to `max`. */
const nameOrNumber = (complaint: string, names: readonly string[], max: number): ValueParser =>
  createSingleValueParser(complaint, (value) => names.includes(value) || parseInteger(value, { min: 0, max }).ok)

const addressFamilies = wordSet(`UNSPEC UNIX LOCAL INET AX25 IPX APPLETALK NETROM BRIDGE ATMPVC X25 INET6 ROSE DECnet
  NETBEUI SECURITY KEY NETLINK ROUTE PACKET ASH ECONET ATMSVC RDS SNA IRDA PPPOX WANPIPE LLC IB MPLS CAN TIPC BLUETOOTH
  IUCV RXRPC ISDN PHONET IEEE802154 CAIF ALG NFC VSOCK KCM QIPCRTR SMC XDP MCTP`)

const isAddressFamily = (word: string): boolean =>
  word === '' || word === 'none' || (word.startsWith('AF_') && addressFamilies.has(word.slice('AF_'.length)))

const architecture =
  /^(?:native|x86|x86-64|x32|arm|arm64|mips\S*|ppc\S*|s390x?|riscv64|parisc\S*|alpha|sparc\S*|ia64|loongarch64)$/

const controllers = wordSet(`cpu cpuacct cpuset io blkio memory devices pids bpf-firewall bpf-devices bpf-foreign
  bpf-socket-bind bpf-restrict-network-interfaces`)

const delegatedControllers = createWordListParser(quotedWordSyntax, (word) =>
  controllers.has(word) ? word : warningFinding(`Invalid controller name '${word}', ignoring`),
)

const fileSystemGroups = wordSet(`@basic-api @anonymous @application @auxiliary-api @common-block @historical-block
  @known @network @privileged-api @security @temporary`)

function checkFileSystem(word: string): TextOrFinding {
  const isKnown = !/^~?@/.test(word) || fileSystemGroups.has(word.replace(/^~/, ''))
  return isKnown ? word : warningFinding(`bpf-lsm: Unknown filesystem group, ignoring: ${word}`)
}

/** The parsers by option type. */
export const enumValueParsers: ValueParsers = {
  boolean: ({ key, value }) => {
    if (parseBoolean(value) !== undefined) return acceptedValue(value)
    // Fatal, because ignoring the value would run the service as root.
    if (key === 'DynamicUser') return fatalValue(errorFinding(`Failed to parse boolean value: ${value}`))
    return ignoredValue(`Failed to parse boolean value, ignoring: ${value}`)
  },
  enum: enumeration,
  'boolean or enum': enumeration,
  'boolean or restart': enumeration,
  'log level': nameOrNumber('Failed to parse log level', logLevels, 7),
  'log facility': nameOrNumber('Failed to parse log facility', logFacilities, 127),
  'integer or enum': nameOrNumber('Failed to parse IP TOS value', typesOfService, 255),
  // systemd silently ignores unknown capabilities and unclosed quotes.
  capabilities: ({ value }) => ({ values: wordsUntilError(value, quotedWordSyntax).words, findings: [] }),
  'address families': createWordListParser(quotedWordSyntax, (word) =>
    isAddressFamily(word.replace(/^~/, ''))
      ? word
      : warningFinding(`Failed to parse address family, ignoring: ${word}`),
  ),
  architectures: createWordListParser(quotedWordSyntax, (word) => {
    if (architecture.test(word)) return word
    return warningFinding(`Failed to parse system call architecture "${word}", ignoring: Invalid argument`)
  }),
  'boolean or controllers': (input) => {
    const { section, key, value } = input
    if (section !== 'Service' && section !== 'Scope') {
      return ignoredValue(`${key}= setting not supported for this unit type, ignoring.`)
    }
    return value === '' || parseBoolean(value) !== undefined
      ? acceptedValue(value || 'yes')
      : delegatedControllers(input)
  },
  controllers: ({ value }) => {
    // systemd ignores unknown cgroup controller names, as long as the value has at least one known name.
    const names = wordsUntilError(value, unquotedWordSyntax).words.filter((name) => controllers.has(name))
    return names.length > 0
      ? { values: names, findings: [] }
      : ignoredValue(`Invalid cgroup string: ${value}, ignoring`)
  },
  'file systems': createWordListParser(quotedWordSyntax, checkFileSystem, trailingGarbageMessage),
}
