/** What the supervisor does with each option of a unit: it supports it, ignores it with a warning, or refuses the unit. */
import { getOrCreate } from '@cluster/prelude'
import { knownOption, parseBoolean, parseTimeSpan, readOptionsOrEmpty, readSections } from '@cluster/unit-file/internal'
import { unitTypeOf } from '@cluster/unit-manager'

/** The user that the supervisor runs as. */
export type SupervisorAccount = {
  readonly isRoot: boolean
  /** Whether a value of `User=` or `Group=` names this user or its group. */
  readonly isOwn: (key: 'User' | 'Group', value: string) => boolean
}

type Support = 'supported' | 'ignored' | { readonly remedy: string }

type Rule = Support | ((value: string, account: SupervisorAccount) => Support)

const words = (text: string): readonly string[] => text.trim().split(/\s+/)
const refusedUnless = (isSupported: boolean, remedy: string): Support => (isSupported ? 'supported' : { remedy })
const useSystemd = 'run the unit on a real machine with systemd'

/** Only root can switch accounts. Any other supervisor runs the unit with its own, unprivileged account. */
const accountRule =
  (key: 'User' | 'Group'): Rule =>
  (value, { isRoot, isOwn }) =>
    isRoot || isOwn(key, value) ? 'supported' : 'ignored'

/** A key without a row is refused, because the unit would do something else without it. */
const table: readonly (readonly [sections: string, keys: string, rule: Rule])[] = [
  [
    'Unit',
    `After Before Conflicts OnFailure OnSuccess PartOf StartLimitBurst StartLimitInterval StartLimitIntervalSec Wants
     ConditionPathExists ConditionPathIsDirectory ConditionPathIsSymbolicLink ConditionFileNotEmpty
     ConditionFileIsExecutable ConditionDirectoryNotEmpty AssertPathExists AssertPathIsDirectory
     AssertPathIsSymbolicLink AssertFileNotEmpty AssertFileIsExecutable AssertDirectoryNotEmpty`,
    'supported',
  ],
  [
    'Service',
    `Environment EnvironmentFile ExecCondition ExecReload ExecSearchPath ExecStart ExecStartPost ExecStartPre
     ExecStop ExecStopPost FinalKillSignal KillMode KillSignal PassEnvironment RemainAfterExit
     RestartForceExitStatus RestartPreventExitStatus RestartSec RuntimeMaxSec SendSIGHUP SendSIGKILL
     StartLimitBurst StartLimitInterval SuccessExitStatus SyslogIdentifier SyslogLevel SyslogLevelPrefix
     TimeoutSec TimeoutStartSec TimeoutStopSec UMask UnsetEnvironment WorkingDirectory
     StateDirectoryMode CacheDirectoryMode LogsDirectoryMode RuntimeDirectoryMode`,
    'supported',
  ],
  [
    'Timer',
    `OnActiveSec OnBootSec OnCalendar OnStartupSec OnUnitActiveSec OnUnitInactiveSec Persistent RandomizedDelaySec
     RemainAfterElapse Unit`,
    'supported',
  ],
  ['Install', 'WantedBy RequiredBy', 'supported'],
  // These do not affect how the unit runs. Timers elapse on time, which is within any accuracy.
  [
    'Unit',
    'Description Documentation SourcePath DefaultDependencies IgnoreOnIsolate AllowIsolate CollectMode',
    'supported',
  ],
  ['Install', 'Alias Also DefaultInstance', 'supported'],
  ['Timer', 'AccuracySec', 'supported'],

  // The sandbox only takes rights away. Keys that change what a path leads to, such as `BindPaths=`, are refused.
  [
    'Service',
    `AmbientCapabilities AppArmorProfile CapabilityBoundingSet DeviceAllow DevicePolicy ExecPaths IPAddressAllow
     IPAddressDeny InaccessibleDirectories InaccessiblePaths KeyringMode LockPersonality MemoryDenyWriteExecute
     MountFlags NoExecPaths NoNewPrivileges PrivateDevices PrivateIPC PrivateMounts PrivateNetwork PrivateTmp
     PrivateUsers ProcSubset ProtectClock ProtectControlGroups ProtectHome ProtectHostname ProtectKernelLogs
     ProtectKernelModules ProtectKernelTunables ProtectProc ProtectSystem ReadOnlyDirectories ReadOnlyPaths
     ReadWriteDirectories ReadWritePaths RemoveIPC RestrictAddressFamilies RestrictFileSystems RestrictNamespaces
     RestrictNetworkInterfaces RestrictRealtime RestrictSUIDSGID SELinuxContext SecureBits SmackProcessLabel
     SocketBindAllow SocketBindDeny SupplementaryGroups SystemCallArchitectures SystemCallErrorNumber
     SystemCallFilter SystemCallLog`,
    'ignored',
  ],
  ['Service', 'User', accountRule('User')],
  ['Service', 'Group', accountRule('Group')],
  ['Service', 'DynamicUser', (value) => (parseBoolean(value) ? 'ignored' : 'supported')],
  // There are no control groups, and Node.js cannot set the limits of a child.
  [
    'Service Slice',
    `Slice CPUAccounting MemoryAccounting TasksAccounting IOAccounting IPAccounting BlockIOAccounting CPUWeight
     StartupCPUWeight CPUShares StartupCPUShares IOWeight StartupIOWeight BlockIOWeight StartupBlockIOWeight
     AllowedCPUs CPUQuota CPUQuotaPeriodSec MemoryHigh MemoryLimit MemoryLow MemoryMax MemoryMin MemorySwapMax TasksMax
     IOReadBandwidthMax IOReadIOPSMax IOWriteBandwidthMax IOWriteIOPSMax`,
    'ignored',
  ],
  [
    'Service',
    `LimitAS LimitCORE LimitCPU LimitDATA LimitFSIZE LimitLOCKS LimitMEMLOCK LimitMSGQUEUE LimitNICE LimitNOFILE
     LimitNPROC LimitRSS LimitRTPRIO LimitRTTIME LimitSIGPENDING LimitSTACK
     CPUAffinity Nice OOMScoreAdjust OOMPolicy CPUSchedulingPolicy IOSchedulingClass IOSchedulingPriority TimerSlackNSec
     IgnoreSIGPIPE LogRateLimitBurst LogRateLimitIntervalSec LogLevelMax SyslogFacility UtmpIdentifier UtmpMode
     CoredumpFilter GuessMainPID`,
    'ignored',
  ],

  // Only some values of these are supported.
  [
    'Unit',
    'BindTo BindsTo Requires RequiresOverridable Requisite RequisiteOverridable',
    (value) =>
      refusedUnless(!words(value).some((unit) => /^(?:docker|podman)\.(?:service|socket)$/.test(unit)), useSystemd),
  ],
  ['Service', 'Type', (type) => serviceTypes[type] ?? 'supported'],
  [
    'Service',
    'StandardOutput StandardError',
    (value) =>
      refusedUnless(
        /^(?:journal|syslog|inherit|null|(?:file|append|truncate):.*)$/s.test(value),
        'use journal, inherit, null, file:, append: or truncate:',
      ),
  ],
  ['Service', 'StandardInput', (value) => refusedUnless(value === 'null', 'use null')],
  ['Service', 'NotifyAccess', (value) => refusedUnless(value === 'none', useSystemd)],
  [
    'Service',
    'WatchdogSec',
    (value) => refusedUnless(parseTimeSpan(value) === 0n || parseTimeSpan(value) === 'infinity', 'use RuntimeMaxSec='),
  ],
  ['Service', 'ExitType', (value) => refusedUnless(value === 'main', 'use main')],
  ['Service', 'TimeoutStartFailureMode', (value) => refusedUnless(value !== 'abort', 'use terminate or kill')],
  ['Service', 'TimeoutStopFailureMode', (value) => refusedUnless(value === 'terminate', 'use terminate')],
  ['Service', 'Restart', (value) => refusedUnless(value !== 'on-watchdog', 'there is no watchdog; use on-failure')],
  ['Service', 'LoadCredential', (value) => refusedUnless(/^[^:]+:[/%]/.test(value), 'write ID:/PATH')],
  [
    'Service',
    'StateDirectory CacheDirectory LogsDirectory RuntimeDirectory',
    (value) => refusedUnless(!value.includes(':'), 'name the directory without a link'),
  ],
  ['Service', 'RuntimeDirectoryPreserve', (value) => refusedUnless(value !== 'restart', 'use yes or no')],
  ['Timer', 'WakeSystem OnClockChange OnTimezoneChange', (value) => refusedUnless(!parseBoolean(value), useSystemd)],
]

const rules: ReadonlyMap<string, Rule> = new Map(
  table.flatMap(([sections, keys, rule]) =>
    words(sections).flatMap((section) => words(keys).map((key) => [`${section}.${key}`, rule] as const)),
  ),
)

const useExec = { remedy: 'use Type=exec, or run the unit on a real machine with systemd' }

/** Node.js has no Unix datagram sockets for notifications, and there is no bus to wait for. */
const serviceTypes: Readonly<Record<string, Support>> = {
  forking: { remedy: 'run the program in the foreground with Type=exec' },
  notify: useExec,
  'notify-reload': useExec,
  dbus: useExec,
}

/** The result of checking a unit file for options that need systemd. */
export type UnitOptionSupportReport = {
  /** Each message names options, their lines and the remedy. If there are none, the unit is accepted. */
  readonly refusals: readonly string[]
  /** The number of the first line that is refused. */
  readonly refusedLine?: number | undefined
  /** The keys that have no effect, each once. */
  readonly ignoredKeys: readonly string[]
}

const managedTypes = ['service', 'timer', 'target', 'slice'] as const

/** Checks every option of a unit file. */
export function checkUnitOptionSupport(
  name: string,
  text: string,
  account: SupervisorAccount,
): UnitOptionSupportReport {
  const type = unitTypeOf(name)
  const unitType = managedTypes.find((known) => known === type)
  if (unitType === undefined) {
    return { refusals: [`units of type ${type} need systemd; here are ${managedTypes.join(', ')}`], ignoredKeys: [] }
  }
  const assignments = readSections({ text }, unitType).events.flatMap((event) =>
    event.kind === 'assignment' ? [event.assignment] : [],
  )
  const placesByRemedy = new Map<string, string[]>()
  const ignoredKeys = new Set<string>()
  let refusedLine: number | undefined
  for (const { section, key, value, line } of assignments) {
    // systemd ignores unknown keys, and an empty value only resets an option.
    if (value === '' || knownOption(section, key) === undefined) continue
    const rule = rules.get(`${section}.${key}`) ?? { remedy: useSystemd }
    const support = typeof rule === 'function' ? rule(value, account) : rule
    if (support === 'ignored') ignoredKeys.add(key)
    else if (support !== 'supported') {
      getOrCreate(placesByRemedy, support.remedy, () => []).push(`${key}= in line ${line} (${value})`)
      refusedLine ??= line
    }
  }
  // A backup runs restic in units of systemd.
  if (
    readOptionsOrEmpty(text).some(
      (option) => option.section === 'X-Fleet' && option.name === 'Backup' && option.value !== '',
    )
  )
    getOrCreate(placesByRemedy, useSystemd, () => []).push('Backup=')
  const refusals = Array.from(
    placesByRemedy,
    ([remedy, places]) =>
      `${places.join(', ')} ${places.length === 1 ? 'is' : 'are'} not supported without systemd: ${remedy}`,
  )
  return { refusals, refusedLine, ignoredKeys: [...ignoredKeys] }
}
