/** The unit options that work without systemd. All others are refused by name, so that none is silently ignored. */
import { knownOption, parseBoolean, parseTimeSpan, readSections } from '@cluster/unit-file/internal'
import { unitTypeOf } from '@cluster/unit-manager/internal'

const words = (text: string): readonly string[] => text.trim().split(/\s+/)

/** Options that behave as they do under systemd. */
const honoured: Readonly<Record<string, ReadonlySet<string>>> = {
  Unit: new Set(
    words(`After Before BindTo BindsTo Conflicts OnFailure OnSuccess PartOf Requires RequiresOverridable Requisite
      RequisiteOverridable StartLimitBurst StartLimitInterval StartLimitIntervalSec Wants
      ConditionPathExists ConditionPathIsDirectory ConditionPathIsSymbolicLink ConditionFileNotEmpty
      ConditionFileIsExecutable ConditionDirectoryNotEmpty AssertPathExists AssertPathIsDirectory
      AssertPathIsSymbolicLink AssertFileNotEmpty AssertFileIsExecutable AssertDirectoryNotEmpty`),
  ),
  Service: new Set(
    words(`Environment EnvironmentFile ExecCondition ExecReload ExecSearchPath ExecStart ExecStartPost ExecStartPre
      ExecStop ExecStopPost FinalKillSignal Group KillMode KillSignal PassEnvironment RemainAfterExit Restart
      RestartForceExitStatus RestartPreventExitStatus RestartSec RuntimeMaxSec SendSIGHUP SendSIGKILL StandardError
      StandardOutput StartLimitBurst StartLimitInterval SuccessExitStatus SyslogIdentifier SyslogLevel SyslogLevelPrefix
      TimeoutSec TimeoutStartSec TimeoutStopSec Type UMask UnsetEnvironment User WorkingDirectory`),
  ),
  Timer: new Set(
    words(
      `OnActiveSec OnBootSec OnCalendar OnStartupSec OnUnitActiveSec OnUnitInactiveSec Persistent RandomizedDelaySec
      RemainAfterElapse Unit`,
    ),
  ),
  Install: new Set(words('WantedBy RequiredBy')),
}

/** Options that do not affect how the unit runs, and are ignored without a warning. */
const silent: Readonly<Record<string, ReadonlySet<string>>> = {
  Unit: new Set(
    words('Description Documentation SourcePath DefaultDependencies IgnoreOnIsolate AllowIsolate CollectMode'),
  ),
  Install: new Set(words('Alias Also DefaultInstance')),
}

/** Options that are accepted without effect, each with the reason that the load-time warning gives. */
const withoutEffect: readonly (readonly [section: string, keys: string, reason: string])[] = [
  [
    'Service Slice',
    `Slice CPUAccounting MemoryAccounting TasksAccounting IOAccounting IPAccounting BlockIOAccounting CPUWeight
     StartupCPUWeight CPUShares StartupCPUShares IOWeight StartupIOWeight BlockIOWeight StartupBlockIOWeight`,
    'there are no control groups; it only shares out or counts what the machine has',
  ],
  [
    'Service',
    'Nice OOMScoreAdjust OOMPolicy CPUSchedulingPolicy IOSchedulingClass IOSchedulingPriority TimerSlackNSec',
    'it is a hint about the share of the machine',
  ],
  ['Service', 'IgnoreSIGPIPE', 'processes start with SIGPIPE as the kernel has it'],
  ['Service', 'LogRateLimitBurst LogRateLimitIntervalSec LogLevelMax SyslogFacility', 'the log is bounded by its size'],
  ['Service', 'KeyringMode UtmpIdentifier UtmpMode CoredumpFilter GuessMainPID', 'nothing here looks at it'],
  ['Timer', 'AccuracySec', 'timers elapse on time'],
]

const effectless: ReadonlyMap<string, string> = new Map(
  withoutEffect.flatMap(([sections, keys, reason]) =>
    words(sections).flatMap((section) => words(keys).map((key) => [`${section}.${key}`, reason] as const)),
  ),
)

/** Options of which only some values are supported. Each function returns a remedy for an unsupported value. */
const refusedValues: Readonly<Record<string, (value: string) => string | undefined>> = {
  'Service.Type': (type) => serviceTypeRemedies[type],
  'Service.StandardOutput': outputProblem,
  'Service.StandardError': outputProblem,
  'Service.StandardInput': (value) => (value === 'null' ? undefined : 'only StandardInput=null can be kept here'),
  'Service.NotifyAccess': (value) =>
    value === 'none' ? undefined : 'notifications are datagrams on a Unix socket, which this runtime cannot receive',
  'Service.WatchdogSec': (value) => {
    const span = parseTimeSpan(value)
    return span === 0n || span === 'infinity' ? undefined : 'a watchdog needs Type=notify; use RuntimeMaxSec='
  },
  'Service.ExitType': (value) => (value === 'main' ? undefined : 'only the main process is watched: ExitType=main'),
  'Service.TimeoutStartFailureMode': (value) =>
    value === 'abort' ? 'only terminate and kill can be kept here' : undefined,
  'Service.TimeoutStopFailureMode': (value) => (value === 'terminate' ? undefined : 'only terminate can be kept here'),
  'Service.Restart': (value) => (value === 'on-watchdog' ? 'there is no watchdog; use on-failure' : undefined),
  'Service.LoadCredential': (value) =>
    /^[^:]+:[/%]/.test(value) ? undefined : 'the supervisor has no credentials of its own; write ID:/PATH',
  'Service.DynamicUser': unlessOff,
  'Timer.WakeSystem': unlessOff,
  'Timer.OnClockChange': unlessOff,
  'Timer.OnTimezoneChange': unlessOff,
}

const serviceTypeRemedies: Readonly<Record<string, string>> = {
  forking: 'run the program in the foreground with Type=exec',
  notify: 'notifications are datagrams on a Unix socket, which this runtime cannot receive; use Type=exec',
  'notify-reload': 'notifications are datagrams on a Unix socket, which this runtime cannot receive; use Type=exec',
  dbus: 'there is no bus to wait for; use Type=exec',
}

function outputProblem(value: string): string | undefined {
  return /^(?:journal|syslog|inherit|null|(?:file|append|truncate):.*)$/s.test(value)
    ? undefined
    : 'use journal, inherit, null, file:, append: or truncate:'
}

function unlessOff(value: string): string | undefined {
  return parseBoolean(value) === true ? 'it can only be off here' : undefined
}

/** The remedy for an unsupported option. Sandboxing and limits are refused, because ignoring them would be unsafe. */
const remedyFor = (key: string): string =>
  /^(?:Limit|Memory|CPUQuota|Tasks|IO|BlockIO|IP)/.test(key)
    ? 'take the limit out, or run the unit on a machine with systemd'
    : 'take it out, or run the unit on a machine with systemd'

/** The result of checking a unit file for options that need systemd. */
export type UnitOptionSupportReport = {
  /** Each message names an option, its line and the remedy. If there are none, the unit is accepted. */
  readonly refusals: readonly string[]
  /** The number of the first line that is refused. */
  readonly refusedLine?: number | undefined
  readonly warnings: readonly string[]
}

const managedTypes = ['service', 'timer', 'target', 'slice'] as const

/**
 * Checks every option of a unit file.
 *
 * @param userProblem explains why processes cannot be started as that user or group, or returns undefined
 */
export function checkUnitOptionSupport(
  name: string,
  text: string,
  userProblem: (key: 'User' | 'Group', value: string) => string | undefined,
): UnitOptionSupportReport {
  const type = unitTypeOf(name)
  const unitType = managedTypes.find((known) => known === type)
  if (unitType === undefined) {
    return { refusals: [`units of type ${type} need systemd; here are ${managedTypes.join(', ')}`], warnings: [] }
  }
  const refusals: string[] = []
  const warnings: string[] = []
  let refusedLine: number | undefined
  for (const event of readSections({ text }, unitType).events) {
    if (event.kind !== 'assignment') continue
    const { section, key, value, line } = event.assignment
    // systemd ignores unknown keys, and an empty value only resets an option.
    if (value === '' || knownOption(section, key) === undefined) continue
    const place = `${key}= in line ${line}`
    const isHonoured = honoured[section]?.has(key) === true
    const problem = refusedValues[`${section}.${key}`]?.(value)
    const reason = effectless.get(`${section}.${key}`)
    if (problem !== undefined) refusals.push(`${place} (${value}) is not supported without systemd: ${problem}`)
    else if (key === 'User' || key === 'Group') {
      const why = section === 'Service' ? userProblem(key, value) : undefined
      if (why !== undefined) refusals.push(`${place} (${value}): ${why}`)
    } else if (reason !== undefined) warnings.push(`${place} has no effect without systemd: ${reason}`)
    else if (!isHonoured && !silent[section]?.has(key) && refusedValues[`${section}.${key}`] === undefined) {
      refusals.push(`${place} is not supported without systemd: ${remedyFor(key)}`)
    }
    if (refusals.length > 0) refusedLine ??= line
  }
  return { refusals, refusedLine, warnings }
}
