/**
 * Converts the settings of a unit, as parsed and validated by `@cluster/unit-file`, into the typed values that the
 * process supervisor and the fake systemd use.
 */

import type { UnitEvaluation } from '@cluster/unit-file'
import type { SpecifierContext, UnitCondition } from '@cluster/unit-file/internal'
import {
  exitStatuses,
  logLevels,
  parseBoolean,
  parseMode,
  parseSignal,
  parseTimeSpan,
  parseUnsigned,
  unitsListedInInstallKey,
} from '@cluster/unit-file/internal'
import { unitTypeOf } from '../manageable-name.ts'
import { type ExecKey, type ExitStatusSet, restartPolicies, type ServiceLifecycleSettings } from './service-rules.ts'
import type { UnitDependencies } from './transaction.ts'

/** The event that a monotonic timer counts from: `OnActiveSec=`, `OnBootSec=` and so on. */
export type TimerBase = 'active' | 'boot' | 'startup' | 'unit-active' | 'unit-inactive'

export type TimerTrigger = { readonly base: TimerBase; readonly afterMs: number }

export type TimerSettings = {
  readonly triggers: readonly TimerTrigger[]
  /** The expressions of `OnCalendar=`. */
  readonly calendars: readonly string[]
  readonly isPersistent: boolean
  readonly remainAfterElapse: boolean
  readonly randomizedDelayMs: number
}

/** The destination of `StandardOutput=` or `StandardError=`. */
export type OutputTarget =
  | { readonly kind: 'journal' }
  | { readonly kind: 'null' }
  | { readonly kind: 'file'; readonly path: string; readonly mode: 'keep' | 'append' | 'truncate' }

export type ServiceDefinition = Readonly<ReturnType<typeof readService>>

export type TimerDefinition = { readonly rules: TimerSettings; readonly unit: string }

/** The typed settings of a unit that loaded successfully. */
export type UnitDefinition = {
  readonly relations: UnitDependencies
  readonly onFailure: readonly string[]
  readonly onSuccess: readonly string[]
  readonly conditions: readonly UnitCondition[]
  readonly asserts: readonly UnitCondition[]
  /** `WantedBy=` and `RequiredBy=` of the `[Install]` section. */
  readonly wantedBy: readonly string[]
  readonly requiredBy: readonly string[]
} & (
  | { readonly kind: 'service'; readonly service: ServiceDefinition }
  | { readonly kind: 'timer'; readonly timer: TimerDefinition }
  /** Targets and slices, which have a state but no processes. */
  | { readonly kind: 'plain' }
)

/** Converts the parsed settings of a unit file to typed values. The unit's load state must be `loaded`. */
export function readUnitDefinition(
  evaluation: UnitEvaluation,
  text: string,
  specifiers: SpecifierContext,
): UnitDefinition {
  const { unitName, dependencies, conditions, asserts } = evaluation
  const names = (key: string): readonly string[] => dependencies.get(key) ?? []
  const wants = names('Wants')
  const requires = [...names('Requires'), ...names('BindsTo')]
  const type = unitTypeOf(unitName)
  const timer = type === 'timer' ? readTimer(evaluation) : undefined
  // A target is implicitly ordered after its dependencies, and a timer before the unit that it activates.
  const after = type === 'target' ? [...names('After'), ...wants, ...requires] : names('After')
  const base = {
    relations: {
      wants,
      requires,
      requisite: names('Requisite'),
      bindsTo: names('BindsTo'),
      partOf: names('PartOf'),
      conflicts: names('Conflicts'),
      after: after.filter((name) => !names('Before').includes(name)),
      before: timer === undefined ? names('Before') : [...names('Before'), timer.unit],
    },
    onFailure: names('OnFailure'),
    onSuccess: names('OnSuccess'),
    conditions,
    asserts,
    wantedBy: unitsListedInInstallKey(unitName, text, 'WantedBy', specifiers),
    requiredBy: unitsListedInInstallKey(unitName, text, 'RequiredBy', specifiers),
  }
  if (timer !== undefined) return { ...base, kind: 'timer', timer }
  if (type === 'service') return { ...base, kind: 'service', service: readService(evaluation, specifiers) }
  return { ...base, kind: 'plain' }
}

function settingsOf({ settings }: UnitEvaluation, section: string) {
  const list = (key: string): readonly string[] => settings.get(`${section}.${key}`) ?? []
  const text = (key: string): string | undefined => list(key).at(-1)
  const flag = (key: string, otherwise: boolean): boolean => parseBoolean(text(key) ?? '') ?? otherwise
  const milliseconds = (key: string): number | undefined => millisecondsOf(text(key) ?? '')
  /** For timeouts, 0 disables the limit. */
  const timeoutMs = (key: string): number | undefined => (milliseconds(key) === 0 ? Infinity : milliseconds(key))
  return { list, text, flag, milliseconds, timeoutMs }
}

/** Parses a systemd time span into milliseconds; undefined if it is absent or invalid. */
function millisecondsOf(text: string): number | undefined {
  const span = parseTimeSpan(text)
  if (span === undefined) return undefined
  return span === 'infinity' ? Infinity : Number(span) / 1000
}

const defaultTimeoutMs = 90_000
const signals = { kill: 9, term: 15 } as const

const directoryKinds = [
  ['Runtime', 'runtimeDir'],
  ['State', 'stateDir'],
  ['Cache', 'cacheDir'],
  ['Logs', 'logsDir'],
] as const

function readService(evaluation: UnitEvaluation, specifiers: SpecifierContext) {
  const credentialsDirectory = `${specifiers.credentialsDir}/${evaluation.unitName}`
  const service = settingsOf(evaluation, 'Service')
  const unit = settingsOf(evaluation, 'Unit')
  const commands = recordOf((key) => evaluation.commands.get(key) ?? [])
  const written = service.text('Type')
  const isOneshot = written === 'oneshot' || (written === undefined && commands.ExecStart.length === 0)
  const timeoutMs = service.timeoutMs('TimeoutSec')
  const level = service.text('SyslogLevel') ?? 'info'
  const restart = service.text('Restart')
  const killMode = service.text('KillMode')
  const burst = parseUnsigned(unit.text('StartLimitBurst') ?? service.text('StartLimitBurst') ?? '5')
  const workingDirectory = service.text('WorkingDirectory') ?? ''
  const output = outputTarget(service.text('StandardOutput'), { kind: 'journal' }, { kind: 'null' })
  const files = service.list('LoadCredential').flatMap((value) => {
    const [, id, path] = /^([^:]+):(.+)$/s.exec(value) ?? []
    return id === undefined || path === undefined ? [] : [{ id, path }]
  })
  const rules: ServiceLifecycleSettings = {
    type: isOneshot ? 'oneshot' : written === 'exec' ? 'exec' : 'simple',
    remainAfterExit: service.flag('RemainAfterExit', false),
    restart: restartPolicies.find((policy) => policy === restart) ?? 'no',
    restartMs: service.milliseconds('RestartSec') ?? 100,
    startTimeoutMs: service.timeoutMs('TimeoutStartSec') ?? timeoutMs ?? (isOneshot ? Infinity : defaultTimeoutMs),
    stopTimeoutMs: service.timeoutMs('TimeoutStopSec') ?? timeoutMs ?? defaultTimeoutMs,
    runtimeMaxMs: isOneshot ? Infinity : (service.timeoutMs('RuntimeMaxSec') ?? Infinity),
    killMode: killMode === 'mixed' || killMode === 'process' || killMode === 'none' ? killMode : 'control-group',
    killSignal: parseSignal(service.text('KillSignal') ?? '') ?? signals.term,
    finalKillSignal: parseSignal(service.text('FinalKillSignal') ?? '') ?? signals.kill,
    sendSigkill: service.flag('SendSIGKILL', true),
    sendSighup: service.flag('SendSIGHUP', false),
    startTimeoutMode: service.text('TimeoutStartFailureMode') === 'kill' ? 'kill' : 'terminate',
    startLimit: {
      burst: burst.ok ? burst.value : 5,
      intervalMs: unit.milliseconds('StartLimitIntervalSec') ?? unit.milliseconds('StartLimitInterval') ?? 10_000,
    },
    successExits: exitSet(service.list('SuccessExitStatus')),
    restartPreventExits: exitSet(service.list('RestartPreventExitStatus')),
    restartForceExits: exitSet(service.list('RestartForceExitStatus')),
    commands: recordOf((key) =>
      commands[key].map(({ flags }) => ({ ignoreFailure: flags.includes('ignore-failure') })),
    ),
  }
  return {
    rules,
    commands,
    /** The `NAME=value` assignments of `Environment=`. */
    environment: evaluation.environment,
    environmentFiles: evaluation.environmentFiles,
    /** `LoadCredential=`: the files to copy, and the unit's `$CREDENTIALS_DIRECTORY`. Absent without any. */
    credentials: files.length === 0 ? undefined : { directory: credentialsDirectory, files },
    /** `StateDirectory=` and the like. Each of the `names` is relative to `base`. */
    directories: directoryKinds.map(([kind, base]) => ({
      kind,
      base: specifiers[base] ?? '',
      names: service.list(`${kind}Directory`),
      mode: parseMode(service.text(`${kind}DirectoryMode`) ?? '') ?? 0o755,
    })),
    preservesRuntimeDirectory: service.flag('RuntimeDirectoryPreserve', false),
    passEnvironment: service.list('PassEnvironment'),
    /** `UnsetEnvironment=`: variable names, or `NAME=value` assignments that must match exactly. */
    unsetEnvironment: service.list('UnsetEnvironment'),
    searchPath: service.list('ExecSearchPath').flatMap((paths) => paths.split(':')),
    /** A path of `~` means the user's home directory. */
    workingDirectory: { path: workingDirectory.replace(/^-/, ''), isOptional: workingDirectory.startsWith('-') },
    umask: parseMode(service.text('UMask') ?? '') ?? 0o022,
    user: service.text('User'),
    group: service.text('Group'),
    standardOutput: output,
    standardError: outputTarget(service.text('StandardError'), output, output),
    identifier: service.text('SyslogIdentifier'),
    /** `SyslogLevel=`: the priority of output lines without a `<N>` prefix. */
    level: logLevels.includes(level) ? logLevels.indexOf(level) : Number(level),
    hasLevelPrefix: service.flag('SyslogLevelPrefix', true),
  }
}

const recordOf = <Value>(read: (key: ExecKey) => Value): Record<ExecKey, Value> => ({
  ExecCondition: read('ExecCondition'),
  ExecStartPre: read('ExecStartPre'),
  ExecStart: read('ExecStart'),
  ExecStartPost: read('ExecStartPost'),
  ExecReload: read('ExecReload'),
  ExecStop: read('ExecStop'),
  ExecStopPost: read('ExecStopPost'),
})

/** @param inherited the target for `inherit`: stdout for stderr, and stdin (the null device) for stdout */
function outputTarget(written: string | undefined, otherwise: OutputTarget, inherited: OutputTarget): OutputTarget {
  if (written === undefined) return otherwise
  if (written === 'inherit') return inherited
  if (written === 'null') return { kind: 'null' }
  const [, kind, path = ''] = /^(file|append|truncate):(.*)$/s.exec(written) ?? []
  if (kind === undefined) return { kind: 'journal' }
  return { kind: 'file', path, mode: kind === 'file' ? 'keep' : kind === 'append' ? 'append' : 'truncate' }
}

function exitSet(words: readonly string[]): ExitStatusSet {
  const statusOf = (word: string) => (/^\d+$/.test(word) ? Number(word) : exitStatuses.get(word))
  return {
    statuses: new Set(words.flatMap((word) => statusOf(word) ?? [])),
    signals: new Set(words.filter((word) => statusOf(word) === undefined).flatMap((word) => parseSignal(word) ?? [])),
  }
}

const timerBases: readonly (readonly [key: string, base: TimerBase])[] = [
  ['OnActiveSec', 'active'],
  ['OnBootSec', 'boot'],
  ['OnStartupSec', 'startup'],
  ['OnUnitActiveSec', 'unit-active'],
  ['OnUnitInactiveSec', 'unit-inactive'],
]

function readTimer(evaluation: UnitEvaluation): TimerDefinition {
  const timer = settingsOf(evaluation, 'Timer')
  const triggers: TimerTrigger[] = timerBases.flatMap(([key, base]) =>
    timer.list(key).map((written) => ({ base, afterMs: millisecondsOf(written) ?? Number.POSITIVE_INFINITY })),
  )
  return {
    rules: {
      triggers,
      calendars: timer.list('OnCalendar'),
      isPersistent: timer.flag('Persistent', false),
      remainAfterElapse: timer.flag('RemainAfterElapse', true),
      randomizedDelayMs: timer.milliseconds('RandomizedDelaySec') ?? 0,
    },
    unit: timer.text('Unit') ?? evaluation.unitName.replace(/\.timer$/, '.service'),
  }
}

/** Renders a condition in unit file syntax: `ConditionPathExists=!/etc/nologin`. */
export const describeCondition = ({ name, trigger, negate, parameter }: UnitCondition): string =>
  `${name}=${trigger ? '|' : ''}${negate ? '!' : ''}${parameter}`
