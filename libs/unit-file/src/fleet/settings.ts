/**
 * The [X-Fleet] keys that say how a unit is checked, updated and recovered, as opposed to the requirements of fleet 1.0,
 * which say where it may run. docs/writing-units.md describes each key.
 */

import { renderOptions, type UnitOption } from '../syntax/unit-option.ts'
import { parseBoolean, parseTimeSpan } from '../values/scalars.ts'
import { expandFleetSpecifiers } from './fleet-specifiers.ts'

/** A port on the machine's address. With `auto`, the agent chooses the number. */
export type UnitPort = { readonly name: string; readonly port: number | 'auto'; readonly protocol: 'tcp' | 'udp' }

/** How the agent tests whether a unit serves. `port` is the name of one of the unit's ports. */
export type HealthCheck = { readonly intervalMs: number } & (
  | { readonly kind: 'http'; readonly port: string; readonly path: string }
  | { readonly kind: 'tcp'; readonly port: string }
  | { readonly kind: 'exec'; readonly command: string }
)

/** How many members of a group may be unavailable at once. */
export type MaxUnavailable = { readonly count: number } | { readonly percent: number }

/** The settings of a unit, with the defaults that apply to every unit. `apply` writes its own into the stored text. */
export type FleetSettings = {
  readonly replicas: number | undefined
  readonly ports: readonly UnitPort[]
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
  readonly maxUnavailable: MaxUnavailable | undefined
  readonly maxSurge: number
  readonly canary: number
  readonly autoRollback: boolean
  readonly recover: 'no' | 'restart' | 'move'
  /** `undefined`: the file does not say, which counts as no. */
  readonly sticky: boolean | undefined
  /** `machine`, or a key of the machines' metadata. */
  readonly spread: string | undefined
  /** Names of units and templates. */
  readonly startAfter: readonly string[]
}

/**
 * The keys of `FleetSettings`. `isApplyOnly`: `start` and `submit` refuse it. `isLive`: a change reaches all members at
 * once and restarts nothing.
 */
export const fleetSettingKeys: Readonly<Record<string, { readonly isApplyOnly?: true; readonly isLive?: true }>> = {
  Replicas: { isApplyOnly: true, isLive: true },
  Port: {},
  HealthCheck: {},
  HealthIntervalSec: {},
  DrainSec: {},
  File: { isApplyOnly: true },
  FileSet: { isApplyOnly: true },
  OnFileChange: { isApplyOnly: true },
  // Written by `apply --restart`, so that the text differs from the one that the members run.
  RestartGeneration: { isApplyOnly: true },
  MinReadySec: { isLive: true },
  ReadyTimeoutSec: { isLive: true },
  MaxUnavailable: { isLive: true },
  MaxSurge: { isApplyOnly: true, isLive: true },
  Canary: { isApplyOnly: true, isLive: true },
  AutoRollback: { isApplyOnly: true, isLive: true },
  Recover: { isLive: true },
  Sticky: { isLive: true },
  Spread: { isLive: true },
  StartAfter: { isLive: true },
}

/** Reads a unit's settings. The last valid value of a key counts; an empty value resets a list. */
export function readFleetSettings(unitName: string, options: readonly UnitOption[]): FleetSettings {
  const own = options.filter(({ section }) => section === 'X-Fleet')
  const values = (key: string): readonly string[] => {
    const all = own.filter(({ name }) => name === key).map(({ value }) => value.replaceAll('\\\n', ' ').trim())
    return all.slice(all.lastIndexOf('') + 1).map((value) => expandFleetSpecifiers(unitName, value))
  }
  const words = (key: string) => values(key).flatMap((value) => value.split(/\s+/))
  const last = <Value>(key: string, parse: (text: string) => Value | undefined) =>
    values(key)
      .map(parse)
      .findLast((value) => value !== undefined)
  const ports = words('Port').flatMap((word) => parsePort(word) ?? [])
  const firstTcp = ports.find(({ protocol }) => protocol === 'tcp')?.name
  const check = last('HealthCheck', (text) => parseHealthCheck(text, firstTcp)) ?? parseHealthCheck('tcp', firstTcp)
  const intervalMs = last('HealthIntervalSec', parseDurationMs)
  return {
    replicas: last('Replicas', parseCount),
    ports,
    healthCheck: typeof check === 'object' ? { ...check, intervalMs: intervalMs || check.intervalMs } : undefined,
    drainMs: last('DrainSec', parseDurationMs) ?? (ports.length > 0 ? 5000 : 0),
    files: words('File'),
    fileSet: last('FileSet', (text) => (/^[0-9a-f]{64}$/.test(text) ? text : undefined)),
    onFileChange: last('OnFileChange', oneOf('restart', 'reload')) ?? 'restart',
    minReadyMs: last('MinReadySec', parseDurationMs) ?? 5000,
    readyTimeoutMs: last('ReadyTimeoutSec', parseDurationMs) ?? 120_000,
    maxUnavailable: last('MaxUnavailable', parseMaxUnavailable),
    maxSurge: last('MaxSurge', parseCount) ?? 0,
    canary: last('Canary', parseCount) ?? 0,
    autoRollback: last('AutoRollback', parseBoolean) ?? false,
    recover: last('Recover', oneOf('no', 'restart', 'move')) ?? 'no',
    sticky: last('Sticky', parseBoolean),
    spread: values('Spread').at(-1),
    startAfter: words('StartAfter'),
  }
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

/** Parses `http [NAME] PATH`, `tcp [NAME]`, `exec COMMAND` and `none`. */
function parseHealthCheck(text: string, defaultPort: string | undefined): HealthCheck | 'none' | undefined {
  if (text === 'none') return text
  const [, command] = /^exec\s+(.+)$/s.exec(text) ?? []
  if (command !== undefined) return { kind: 'exec', command, intervalMs: 10_000 }
  const [, kind, port = defaultPort, path] = /^(http|tcp)(?:\s+([a-z][a-z\d-]*))?(?:\s+(\/[!-~]*))?$/.exec(text) ?? []
  if (port === undefined) return undefined
  if (kind === 'http' && path !== undefined) return { kind, port, path, intervalMs: 2000 }
  return kind === 'tcp' && path === undefined ? { kind, port, intervalMs: 2000 } : undefined
}

function parseMaxUnavailable(text: string): MaxUnavailable | undefined {
  const number = parseCount(text.replace(/%$/, ''))
  if (number === undefined) return undefined
  if (!text.endsWith('%')) return { count: number }
  return number <= 100 ? { percent: number } : undefined
}

const parseCount = (text: string): number | undefined => (/^\d{1,4}$/.test(text) ? Number(text) : undefined)

function parseDurationMs(text: string): number | undefined {
  const microseconds = parseTimeSpan(text)
  return typeof microseconds === 'bigint' ? Number(microseconds / 1000n) : undefined
}

const oneOf =
  <const Word extends string>(...words: readonly Word[]) =>
  (text: string): Word | undefined =>
    words.find((word) => word === text)
