/** The systemd version that introduced each key, according to its release notes. A key may be older than listed. */
import { cgroupSections, execSections, sectionQualifiedKeys } from '../syntax/known-options.ts'
import { wordList } from '../syntax/words.ts'

const byVersion = {
  229: 'AmbientCapabilities RandomizedDelaySec RuntimeMaxSec',
  230: 'IOAccounting IOWeight TriggerLimitBurst TriggerLimitIntervalSec',
  231: `MemoryHigh MemoryLow MemoryMax MemoryDenyWriteExecute PermissionsStartOnly ReadOnlyPaths ReadWritePaths
    RestrictRealtime`,
  232: `CPUWeight DynamicUser ForceUnmount LazyUnmount MaxConnectionsPerSource MemorySwapMax PrivateUsers
    ProtectControlGroups ProtectKernelModules ProtectKernelTunables`,
  233: 'BindPaths BindReadOnlyPaths MountAPIVFS RestrictNamespaces RootImage',
  234: 'ConditionGroup ConditionUser',
  235: `CacheDirectory CacheDirectoryMode ConfigurationDirectory ConfigurationDirectoryMode IPAccounting
    IPAddressAllow IPAddressDeny KeyringMode ListenNetlink LockPersonality LogsDirectory LogsDirectoryMode
    RuntimeDirectoryPreserve StateDirectory StateDirectoryMode UnsetEnvironment`,
  236: 'CollectMode LogExtraFields LogLevelMax StandardInputData StandardInputText SuccessAction',
  237: 'ConditionControlGroupController',
  238: 'TemporaryFileSystem',
  239: 'PrivateMounts',
  240: `DisableControllers FailureActionExitStatus IODeviceLatencyTargetSec LogRateLimitBurst LogRateLimitIntervalSec
    MemoryMin SuccessActionExitStatus WatchdogSignal`,
  242: `CPUQuotaPeriodSec ConditionCPUs ConditionMemory NetworkNamespacePath OnClockChange OnTimezoneChange
    ProtectHostname RestrictSUIDSGID`,
  243: `DefaultMemoryLow DefaultMemoryMin ExecCondition IPEgressFilterPath IPIngressFilterPath NUMAMask NUMAPolicy
    TimeoutAbortSec`,
  244: 'AllowedCPUs AllowedMemoryNodes ProtectKernelLogs RestartKillSignal',
  245: 'LogNamespace ProtectClock',
  246: `AssertEnvironment AssertPathIsEncrypted ConditionEnvironment ConditionPathIsEncrypted CoredumpFilter RootHash
    RootHashSignature RootVerity TimeoutStartFailureMode TimeoutStopFailureMode`,
  247: `FixedRandomDelay FlushPending LoadCredential ManagedOOMMemoryPressure ManagedOOMSwap MountImages ProcSubset
    ProtectProc RootImageOptions SetCredential SystemCallLog`,
  248: 'ConditionCPUFeature ExecPaths ExtensionImages IPCNamespacePath ManagedOOMPreference NoExecPaths PrivateIPC',
  249: `BPFProgram ConditionFirmware ConditionOSRelease OnSuccess PropagatesStopTo SocketBindAllow SocketBindDeny
    StopPropagatedFrom`,
  250: `ExecSearchPath ExitType ExtraOptions LoadCredentialEncrypted RestrictFileSystems RestrictNetworkInterfaces
    RuntimeRandomizedExtraSec SetCredentialEncrypted StartupAllowedCPUs StartupAllowedMemoryNodes StartupCPUWeight
    TTYColumns TTYRows`,
  251: 'ExtensionDirectories',
  252: 'AssertCredential ConditionCredential',
}

/** Keys that systemd 252 does not have yet, up to systemd 262. */
const newer: readonly (readonly [version: number, sections: string, keys: string])[] = [
  [253, 'Service', 'OpenFile ReloadSignal'],
  [253, 'Install', 'UpheldBy'],
  [253, execSections, 'LogFilterPatterns'],
  [253, cgroupSections, 'MemoryZSwapMax'],
  [254, 'Service', 'RestartSteps RestartMaxDelaySec RestartMode FileDescriptorStorePreserve'],
  [254, execSections, 'ImportCredential RootEphemeral RootImagePolicy MountImagePolicy ExtensionImagePolicy MemoryKSM'],
  [254, cgroupSections, 'MemoryPressureWatch MemoryPressureThresholdSec'],
  [254, cgroupSections, 'DelegateSubgroup DefaultStartupMemoryLow StartupMemoryLow StartupMemoryHigh'],
  [254, cgroupSections, 'StartupMemoryMax StartupMemorySwapMax StartupMemoryZSwapMax'],
  [255, 'Unit', 'SurviveFinalKillSignal'],
  [255, 'Socket', 'PollLimitIntervalSec PollLimitBurst'],
  [255, execSections, 'SetLoginEnvironment'],
  [255, cgroupSections, 'CoredumpReceive NFTSet'],
  [256, 'Unit', 'WantsMountsFor'],
  [256, 'Socket', 'PassFileDescriptorsToExec'],
  [256, cgroupSections, 'MemoryZSwapWriteback'],
  [257, execSections, 'PrivatePIDs BindLogSockets'],
  [257, 'Timer', 'DeferReactivation'],
  [257, cgroupSections, 'ManagedOOMMemoryPressureDurationSec'],
  [258, 'Timer', 'RandomizedOffsetSec'],
  [258, 'Socket', 'AcceptFileDescriptors DeferTrigger DeferTriggerMaxSec PassPIDFD'],
  [258, 'Slice', 'ConcurrencySoftMax ConcurrencyHardMax'],
  [258, 'Unit', 'ConditionVersion AssertVersion ConditionKernelModuleLoaded AssertKernelModuleLoaded'],
  [258, execSections, 'PrivateBPF BPFDelegateCommands BPFDelegateMaps BPFDelegatePrograms BPFDelegateAttachments'],
  [258, execSections, 'DelegateNamespaces StateDirectoryAccounting CacheDirectoryAccounting LogsDirectoryAccounting'],
  [258, execSections, 'StateDirectoryQuota CacheDirectoryQuota LogsDirectoryQuota'],
  [259, 'Service', 'ExecReloadPost'],
  [259, execSections, 'UserNamespacePath'],
  [260, 'Unit', 'ConditionPathIsSocket AssertPathIsSocket'],
  [260, 'Service', 'RefreshOnReload'],
  [260, execSections, 'RootMStack MemoryTHP'],
  [260, cgroupSections, 'BindNetworkInterface'],
  [261, 'Unit', 'ConditionFraction AssertFraction ConditionMachineTag AssertMachineTag'],
  [261, cgroupSections, 'CPUSetPartition OOMRules CPUPressureWatch CPUPressureThresholdSec'],
  [261, cgroupSections, 'IOPressureWatch IOPressureThresholdSec'],
  [262, 'Service', 'RestartRandomizedDelaySec LUOSession'],
  [262, 'Socket', 'XAttrEntryPoint XAttrListen XAttrAccept'],
  [262, 'Slice', 'ActivatingConcurrencyMax'],
]

const since = new Map(
  Object.entries(byVersion).flatMap(([version, keys]) => wordList(keys).map((key) => [key, Number(version)] as const)),
)
const newerSince = new Map(
  newer.flatMap(([version, sections, keys]) =>
    sectionQualifiedKeys(sections, keys).map((key) => [key, version] as const),
  ),
)

/** The first systemd version with this key; undefined if it predates version 229. */
export const versionIntroducingKey = (section: string, key: string): number | undefined =>
  newerSince.get(`${section}.${key}`) ?? since.get(key)

/** Whether that version of systemd has the key. */
export const isKeyInSystemdVersion = (systemdVersion: number, section: string, key: string): boolean =>
  (versionIntroducingKey(section, key) ?? 0) <= systemdVersion

/** Whether the key is one of those that came after systemd 252. */
export const isKeyNewerThan252 = (section: string, key: string): boolean => newerSince.has(`${section}.${key}`)
