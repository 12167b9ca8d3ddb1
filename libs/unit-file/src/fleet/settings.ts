/**
 * The [X-Fleet] keys that say how a unit is checked, updated and recovered, as opposed to the requirements of fleet 1.0,
 * which say where it may run. docs/reference/unit-keys.md describes each key.
 */

import { valueOr } from '@cluster/prelude'
import { renderOptions, type UnitOption } from '../syntax/unit-option.ts'
import { quotedKeepEscapesSyntax, relaxedEscapeWordSyntax, splitWords, type WordSyntax } from '../syntax/words.ts'
import { parseBoolean, parseSize, parseTimeSpan } from '../values/scalars.ts'
import { findDomainPort, parseDomain, type UnitDomain } from './domain.ts'
import { checkFleetUnitName } from './fleet-name.ts'
import { expandFleetSpecifiers } from './fleet-specifiers.ts'
import { hasSpecifier, memoizeByText } from './memoize-by-text.ts'
import { joinContinuationLines } from './read-options.ts'
import { hashOptions } from './unit-hash.ts'

/** A port on the machine's address. With `auto`, the agent chooses the number. */
export type UnitPort = { readonly name: string; readonly port: number | 'auto'; readonly protocol: 'tcp' | 'udp' }

/** The range of `Port=auto`. It lies below the kernel's ephemeral ports, so no outgoing connection takes one. */
export const automaticPortRange = { first: 20_000, last: 29_999 } as const

/** The times of a unit that sets none. `drainMs` applies only to a unit with a port. */
const defaultTimes = {
  drainMs: 5000,
  minReadyMs: 5000,
  readyTimeoutMs: 120_000,
  healthIntervalMs: 2000,
  execHealthIntervalMs: 10_000,
} as const

/** Whether `Port=auto` may choose this number. */
export const isInAutomaticPortRange = (port: number): boolean =>
  port >= automaticPortRange.first && port <= automaticPortRange.last

/** The environment variable that holds the number of a named port. `PORT` holds that of the first one too. */
export const portVariable = (name: string): string => `PORT_${name.toUpperCase().replaceAll('-', '_')}`

/** The request of an HTTP check. `host` is its `Host` header; the connection goes to the instance all the same. */
type HttpCheck = {
  readonly kind: 'http'
  readonly path: string
  readonly host?: string | undefined
  readonly isHttps?: true | undefined
  /** The port has a `Domain=`, so the request looks like one that the edge has forwarded. */
  readonly isForwarded?: true | undefined
}

/** How the agent tests whether a unit serves. `port` is the name of one of the unit's ports. */
export type HealthCheck = { readonly intervalMs: number } & (
  | (HttpCheck & { readonly port: string })
  | { readonly kind: 'tcp'; readonly port: string }
  | { readonly kind: 'exec'; readonly command: string }
)

/** A number of instances, or a share of their group: the value of `MaxUnavailable=` and `MaxSurge=`. */
export type InstanceLimit = { readonly count: number } | { readonly percent: number }

/** A secret of the unit's application. The stored text names its version; the user's file does not. */
export type SecretReference = { readonly name: string; readonly version: number | undefined }

/** The settings of a unit, with the defaults that apply to every unit. `apply` writes its own into the stored text. */
export type FleetSettings = {
  readonly replicas: number | undefined
  readonly ports: readonly UnitPort[]
  readonly domains: readonly UnitDomain[]
  readonly healthCheck: HealthCheck | undefined
  readonly drainMs: number
  /** The paths of `File=`, relative to the application's directory. */
  readonly files: readonly string[]
  /** `FileSet=`, which `apply` writes: the SHA-256 of the manifest of the unit's files. */
  readonly fileSet: string | undefined
  readonly onFileChange: 'restart' | 'reload'
  readonly minReadyMs: number
  readonly readyTimeoutMs: number
  /** `undefined`: the unit has no budget. */
  readonly maxUnavailable: InstanceLimit | undefined
  /** `undefined`: the unit has no spares. */
  readonly maxSurge: InstanceLimit | undefined
  readonly canary: number
  readonly autoRollback: boolean
  /** `on-failure`: like `restart`, but never while the unit's process lives. */
  readonly recover: 'no' | 'on-failure' | 'restart' | 'move'
  /** `undefined`: the file does not say, which counts as no. */
  readonly sticky: boolean | undefined
  /** `machine`, or a key of the machines' metadata. */
  readonly spread: string | undefined
  /** `MaxPer=`: by metadata key, or `machine`, the most instances of the template for each of its values. */
  readonly maxPer: Readonly<Record<string, number>>
  /** `PlacementPriority=`: of the units that wait for a machine, the highest is placed first. `undefined` counts as 0. */
  readonly priority: number | undefined
  /** `MachineLabel=`: `KEY=VALUE` pairs. A machine needs all, set through the API. */
  readonly machineLabels: readonly string[]
  /** Names of units and templates. */
  readonly startAfter: readonly string[]
  /** `CompanionPorts=`, which `apply` writes: the fixed ports and container names of its followers: `80/tcp`, `db/container`. */
  readonly companionPorts: readonly string[]
  /** What it needs of a machine: `memory` in bytes, `cpu` in hundredths of a core, and the amounts of `Resource=`. */
  readonly needs: Readonly<Record<string, number>>
  readonly secrets: readonly SecretReference[]
  /** `SecretSet=`, which a commit writes: a SHA-256 of the application's name and the versions of the unit's secrets. */
  readonly secretSet: string | undefined
  /** `SecretOnly=`, which a commit writes: the `KEY=VALUE` pairs of `secret set --only`. A machine needs all, set through the API. */
  readonly secretOnly: readonly string[]
}

/** In any line of a unit, `apply` replaces this text by the directory that holds the unit's files. */
// biome-ignore lint/suspicious/noTemplateCurlyInString: the syntax of a variable in a unit file
export const filesPlaceholder = '${FLEET_FILES}'

/** In any line of a unit, a commit replaces this text by the directory that holds the unit's secrets. */
// biome-ignore lint/suspicious/noTemplateCurlyInString: the syntax of a variable in a unit file
export const secretsPlaceholder = '${FLEET_SECRETS}'

type SettingKey = {
  /** Parses a value, or one word of a list; `undefined` if it is invalid. */
  readonly parse: (text: string) => unknown
  /** The key may repeat, and its value may have several words. */
  readonly isList?: true
  /** How the words of a list are split. By default, backslashes are kept. */
  readonly syntax?: WordSyntax
  /** `start`, `load` and `submit` refuse the key. */
  readonly isApplyOnly?: true
  /** A change reaches all instances at once and restarts nothing. */
  readonly isLive?: true
}

const keys = {
  Replicas: { parse: parseCount, isApplyOnly: true, isLive: true },
  Port: { parse: parsePort, isList: true },
  Domain: { parse: parseDomain, isList: true, isApplyOnly: true, isLive: true },
  HealthCheck: { parse: parseHealthCheck },
  HealthIntervalSec: { parse: (text) => parseDurationMs(text) || undefined },
  DrainSec: { parse: parseDurationMs },
  File: { parse: matching(/^(?!\/|(?:.*\/)?\.\.(?:\/|$))./), isList: true, isApplyOnly: true },
  FileSet: { parse: matching(/^[0-9a-f]{64}$/), isApplyOnly: true },
  Secret: { parse: parseSecretReference, isList: true, isApplyOnly: true },
  SecretSet: { parse: matching(/^[0-9a-f]{64}$/), isApplyOnly: true },
  SecretOnly: { parse: matching(/^[^\s=]+=\S+$/), isList: true, isApplyOnly: true },
  CreateHostPath: {
    parse: matching(/^(?!.*\/\.\.?(?:\/|$))\//),
    isList: true,
    syntax: relaxedEscapeWordSyntax,
    isApplyOnly: true,
  },
  OnFileChange: { parse: oneOf('restart', 'reload'), isApplyOnly: true },
  // Written by `apply --restart`, so that the text differs from the one that the instances run.
  RestartGeneration: { parse: matching(/^\S+$/), isApplyOnly: true },
  // Written by `apply`, which creates a unit before its followers. Its machine must have their ports free.
  CompanionPorts: { parse: matching(/^\S+\/\w+$/), isList: true, isApplyOnly: true, isLive: true },
  MinReadySec: { parse: parseDurationMs, isLive: true },
  ReadyTimeoutSec: { parse: (text) => parseDurationMs(text) || undefined, isLive: true },
  MaxUnavailable: { parse: parseInstanceLimit, isLive: true },
  MaxSurge: { parse: parseInstanceLimit, isApplyOnly: true, isLive: true },
  Canary: { parse: parseCount, isApplyOnly: true, isLive: true },
  AutoRollback: { parse: parseBoolean, isApplyOnly: true, isLive: true },
  Recover: { parse: oneOf('no', 'on-failure', 'restart', 'move'), isLive: true },
  Sticky: { parse: parseBoolean, isLive: true },
  Memory: { parse: parseBytes, isLive: true },
  CPU: { parse: parseCpu, isLive: true },
  Resource: { parse: parseResource, isList: true, isLive: true },
  MachineLabel: { parse: matching(/^[\w.-]+=[^=]+$/), isList: true },
  Spread: { parse: matching(/^[^\s=,]+$/), isLive: true },
  MaxPer: { parse: parseMaxPer, isList: true, isLive: true },
  PlacementPriority: {
    parse: (text) => (/^(?:0|-?[1-9]\d{0,8})$/.test(text) ? Number(text) : undefined),
    isLive: true,
  },
  StartAfter: { parse: (text) => (checkFleetUnitName(text).ok ? text : undefined), isList: true, isLive: true },
  // `apply` checks the calendar expression, so that a program which only places units does not load its parser.
  Backup: { parse: matching(/^\S/), isApplyOnly: true, isLive: true },
  BackupMode: { parse: oneOf('stop', 'live'), isApplyOnly: true, isLive: true },
  BackupCommand: { parse: matching(/^\S/), isApplyOnly: true, isLive: true },
  BackupKeep: { parse: matching(/^[1-9]\d{0,3}[hdwmy]$/), isList: true, isApplyOnly: true, isLive: true },
  BackupExclude: { parse: matching(/^(?!(?:.*\/)?\.\.?(?:\/|$))./), isList: true, isApplyOnly: true, isLive: true },
  BackupPauseSec: { parse: (text) => parseDurationMs(text) || undefined, isApplyOnly: true, isLive: true },
} as const satisfies Record<string, SettingKey>

/** The name of a key of `FleetSettings`. */
export type FleetSettingKey = keyof typeof keys

/** The keys of `FleetSettings`, each with its parser and properties. */
export const fleetSettingKeys: Readonly<Record<string, SettingKey>> = keys

export const isFleetSettingKey = (name: string): name is FleetSettingKey => Object.hasOwn(keys, name)

type ValueOf<Key extends FleetSettingKey> = NonNullable<ReturnType<(typeof keys)[Key]['parse']>>

/** One value of a key, or one word of a list. `value` is `undefined` if `text` is invalid. */
type SettingValue<Key extends FleetSettingKey> = {
  readonly option: UnitOption
  readonly text: string
  readonly value: ValueOf<Key> | undefined
}

/** The values of a key after its last empty assignment, with quotes removed and specifiers expanded. */
export function readSettingValues<Key extends FleetSettingKey>(
  unitName: string,
  options: readonly UnitOption[],
  key: Key,
): readonly SettingValue<Key>[] {
  const { parse, isList, syntax = quotedKeepEscapesSyntax }: SettingKey = keys[key]
  const own = options.filter(({ section, name }) => section === 'X-Fleet' && name === key)
  return own.slice(own.findLastIndex(({ value }) => value.trim() === '') + 1).flatMap((option) => {
    const written = joinContinuationLines(option.value).trim()
    const words = isList ? valueOr(splitWords(written, syntax), []) : [written.replace(/^(["'])([^"']*)\1$/, '$2')]
    return words.map((word) => {
      const text = expandFleetSpecifiers(unitName, word)
      // The compiler cannot relate `parse` to `Key`.
      return { option, text, value: parse(text) as ValueOf<Key> | undefined }
    })
  })
}

/**
 * Reads a unit's settings. The last valid value of a key counts, and an empty value resets the key. Values for which
 * `checkRequirements` reports an error are ignored. The list of options must not change afterwards.
 */
export const readFleetSettings = memoizeByText(parseFleetSettings, (options) =>
  options.some((option) => option.section === 'X-Fleet' && Object.hasOwn(keys, option.name) && hasSpecifier(option)),
)

function parseFleetSettings(unitName: string, options: readonly UnitOption[]): FleetSettings {
  const own = options.filter(({ section }) => section === 'X-Fleet')
  const present = new Set(own.map(({ name }) => name))
  const all = <Key extends FleetSettingKey>(key: Key): readonly ValueOf<Key>[] =>
    present.has(key)
      ? readSettingValues(unitName, own, key).flatMap(({ value }) => (value === undefined ? [] : [value]))
      : []
  const last = <Key extends FleetSettingKey>(key: Key) => all(key).at(-1)
  const ports = all('Port')
  const domains = all('Domain').flatMap((written) => {
    const port = findDomainPort(written, ports)
    return port === undefined ? [] : { name: written.name, port }
  })
  const check = completeHealthCheck(last('HealthCheck') ?? { kind: 'tcp' }, ports, last('HealthIntervalSec'))
  const needs = { ...Object.fromEntries(all('Resource')), memory: last('Memory'), cpu: last('CPU') }
  return {
    replicas: last('Replicas'),
    ports,
    domains,
    healthCheck: withDomainAsHost(check, domains),
    drainMs: last('DrainSec') ?? (ports.length > 0 ? defaultTimes.drainMs : 0),
    files: all('File'),
    fileSet: last('FileSet'),
    onFileChange: last('OnFileChange') ?? 'restart',
    minReadyMs: last('MinReadySec') ?? defaultTimes.minReadyMs,
    readyTimeoutMs: last('ReadyTimeoutSec') ?? defaultTimes.readyTimeoutMs,
    maxUnavailable: last('MaxUnavailable'),
    maxSurge: unlessZero(last('MaxSurge')),
    canary: last('Canary') ?? 0,
    autoRollback: last('AutoRollback') ?? false,
    recover: last('Recover') ?? 'no',
    sticky: last('Sticky'),
    spread: last('Spread'),
    maxPer: Object.fromEntries(all('MaxPer')),
    priority: last('PlacementPriority'),
    machineLabels: all('MachineLabel'),
    startAfter: all('StartAfter'),
    companionPorts: all('CompanionPorts'),
    needs: Object.fromEntries(Object.entries(needs).flatMap(([name, amount]) => (amount ? [[name, amount]] : []))),
    secrets: all('Secret'),
    secretSet: last('SecretSet'),
    secretOnly: all('SecretOnly'),
  }
}

/** Adds the default port and interval to a check; `undefined` for `none`, or if the unit has no such TCP port. */
function completeHealthCheck(
  check: WrittenHealthCheck,
  ports: readonly UnitPort[],
  intervalMs: number | undefined,
): HealthCheck | undefined {
  if (check.kind === 'none') return undefined
  if (check.kind === 'exec') return { ...check, intervalMs: intervalMs ?? defaultTimes.execHealthIntervalMs }
  const names = ports.flatMap(({ name, protocol }) => (protocol === 'tcp' && name === (check.port ?? name) ? name : []))
  const port = check.kind === 'http' && check.isHttps && names.includes('https') ? 'https' : names[0]
  return port === undefined ? undefined : { ...check, port, intervalMs: intervalMs ?? defaultTimes.healthIntervalMs }
}

/** Frameworks refuse an unknown `Host`, and redirect what has not come by HTTPS. So a check sends what the edge sends. */
function withDomainAsHost(check: HealthCheck | undefined, domains: readonly UnitDomain[]): HealthCheck | undefined {
  if (check?.kind !== 'http') return check
  const domain = domains.find(({ port }) => port === check.port)
  return domain === undefined ? check : { ...check, host: check.host ?? domain.name, isForwarded: true }
}

/** What a running unit needs to get from one text to another. `settings`: only the new file, and no new process. */
export type UnitTextChange = 'none' | 'settings' | 'reload' | 'restart'

/** Classifies a change of a unit's text. The plan, the leader and the agent all decide by this function. */
export function classifyUnitChange(before: readonly UnitOption[], after: readonly UnitOption[]): UnitTextChange {
  if (renderOptions(before) === renderOptions(after)) return 'none'
  const [old, now] = [renderOptions(before.filter(affectsProcess)), renderOptions(after.filter(affectsProcess))]
  if (old === now) return 'settings'
  const [{ fileSet: oldFiles }, { fileSet, onFileChange }] = [
    readFleetSettings('', before),
    readFleetSettings('', after),
  ]
  const areOnlyFilesChanged =
    oldFiles !== undefined && fileSet !== undefined && old.replaceAll(oldFiles, fileSet) === now
  return areOnlyFilesChanged && onFileChange === 'reload' ? 'reload' : 'restart'
}

/** The hash of a text without the keys whose change restarts nothing. It is the unit's hash if it has no such key. */
export const hashProcessOptions = (options: readonly UnitOption[]): string =>
  hashOptions(options.filter(affectsProcess))

const affectsProcess = ({ section, name }: UnitOption): boolean =>
  section !== 'X-Fleet' || fleetSettingKeys[name]?.isLive !== true

/** Parses `[NAME:]NUMBER[/udp]` and `[NAME:]auto`. */
function parsePort(text: string): UnitPort | undefined {
  const [, name = 'main', number, protocol] =
    /^(?:([a-z][a-z\d-]{0,14}):)?(auto|\d{1,5})(?:\/(tcp|udp))?$/.exec(text) ?? []
  const port = number === 'auto' ? number : Number(number)
  if (port !== 'auto' && !(port >= 1 && port <= 65_535)) return undefined
  return { name, port, protocol: protocol === 'udp' ? 'udp' : 'tcp' }
}

/** A value of `HealthCheck=`, without defaults. */
type WrittenHealthCheck =
  | { readonly kind: 'none' }
  | { readonly kind: 'exec'; readonly command: string }
  | (HttpCheck & { readonly port?: string | undefined })
  | { readonly kind: 'tcp'; readonly port?: string | undefined }

/** Parses `http [NAME] PATH|URL`, the same with `https`, `tcp [NAME]`, `exec COMMAND` and `none`. */
function parseHealthCheck(text: string): WrittenHealthCheck | undefined {
  if (text === 'none') return { kind: text }
  const [, command] = /^exec\s+(.+)$/s.exec(text) ?? []
  if (command !== undefined) return { kind: 'exec', command }
  const [, kind, port, target] = /^(https?|tcp)(?:\s+([a-z][a-z\d-]*))?(?:\s+([!-~]+))?$/.exec(text) ?? []
  if (kind === 'tcp') return target === undefined ? { kind, port } : undefined
  const url = target && /^(?:(https?):\/\/([\w.-]{1,253}(?::\d{1,5})?))?(\/.*)?$/.exec(target)
  if (!url) return undefined
  const [, scheme = kind, host, path = '/'] = url
  if (kind === 'https' && scheme === 'http') return undefined
  return { kind: 'http', port, path, host, isHttps: scheme === 'https' || undefined }
}

const unlessZero = (limit: InstanceLimit | undefined): InstanceLimit | undefined =>
  limit !== undefined && 'count' in limit && limit.count === 0 ? undefined : limit

function parseInstanceLimit(text: string): InstanceLimit | undefined {
  const number = parseCount(text.replace(/%$/, ''))
  if (number === undefined) return undefined
  if (!text.endsWith('%') || number === 0) return { count: number }
  return number <= 100 ? { percent: number } : undefined
}

/** Parses `NAME` and `NAME@VERSION`. A name is also that of a file and of a systemd credential. */
function parseSecretReference(text: string): SecretReference | undefined {
  const [, name, version] = /^([A-Za-z\d][\w.-]{0,63})(?:@([1-9]\d{0,8}))?$/.exec(text) ?? []
  return name === undefined ? undefined : { name, version: version === undefined ? undefined : Number(version) }
}

/** Parses a size as `MemoryMax=` does, without percentages. */
function parseBytes(text: string): number | undefined {
  const size = parseSize(text)
  return size.ok && size.value <= Number.MAX_SAFE_INTEGER ? Number(size.value) : undefined
}

/** Parses a percentage of one core, as in `CPUQuota=`. Fractions are rounded up. */
function parseCpu(text: string): number | undefined {
  return /^\d{1,6}(?:\.\d{1,2})?%$/.test(text) ? Math.ceil(Number.parseFloat(text)) : undefined
}

/** Parses `NAME=AMOUNT`. Memory and CPU have keys of their own. */
function parseResource(text: string): readonly [name: string, amount: number] | undefined {
  const [, name, amount] = /^(?!memory=|cpu=)([a-z][a-z\d.-]{0,62})=(\d{1,15})$/.exec(text) ?? []
  return name === undefined ? undefined : [name, Number(amount)]
}

/** Parses `KEY=COUNT`. */
function parseMaxPer(text: string): readonly [key: string, limit: number] | undefined {
  const [, key, limit] = /^([^\s=,]+)=([1-9]\d{0,3})$/.exec(text) ?? []
  return key === undefined ? undefined : [key, Number(limit)]
}

function parseCount(text: string): number | undefined {
  return /^\d{1,4}$/.test(text) ? Number(text) : undefined
}

/** Parses a time span of at most 7 days. JavaScript's timers overflow at 25 days. */
function parseDurationMs(text: string): number | undefined {
  const microseconds = parseTimeSpan(text)
  return typeof microseconds === 'bigint' && microseconds <= 604_800_000_000n ? Number(microseconds / 1000n) : undefined
}

function oneOf<const Word extends string>(...words: readonly Word[]) {
  return (text: string): Word | undefined => words.find((word) => word === text)
}

function matching(pattern: RegExp) {
  return (text: string): string | undefined => (pattern.test(text) ? text : undefined)
}

/** The directory in which a machine has the files of units, each set in a subdirectory named after its `FileSet=`. */
export const fileSetsDirectory = '/var/lib/fleet/files'

/** The directory in which a machine has the secrets of units, each set in a subdirectory named after its `SecretSet=`. */
export const secretSetsDirectory = '/run/fleet/secrets'
