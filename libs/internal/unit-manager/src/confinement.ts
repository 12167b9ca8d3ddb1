/**
 * Classifies the settings of `[Service]` by their effect on the rights of a process. The lists name the exceptions, so a
 * setting of a future systemd counts as a restriction. Pure.
 */
import { parseUnitFile } from '@cluster/unit-file'
import { parseBoolean, type UnitOption } from '@cluster/unit-file/internal'

const anyOf = (patterns: string): RegExp => new RegExp(`^(?:${patterns.replace(/\s+/g, '|')})$`)

const lifecycleKeys = anyOf(`Exec(Condition|Start|Reload|Stop)(Pre|Post)? Type ExitType RemainAfterExit GuessMainPID
  PIDFile BusName NotifyAccess Restart(Sec|Steps|MaxDelaySec|Mode|(Force|Prevent)ExitStatus)? SuccessExitStatus
  Timeout(Start|Stop|Abort|Clean)?Sec Timeout(Start|Stop)FailureMode Runtime(Max|RandomizedExtra)Sec WatchdogSec
  StartLimit(Action|Burst|Interval) FailureAction RebootArgument KillMode (Kill|FinalKill|RestartKill|Watchdog|Reload)Signal
  SendSIG(HUP|KILL) Sockets OpenFile NonBlocking FileDescriptorStore(Max|Preserve) USBFunction(Descriptors|Strings)
  Standard(Input|InputData|InputText|Output|Error) TTY(Path|Reset|VHangup|VTDisallocate|Rows|Columns) Utmp(Identifier|Mode)`)

/** Whether a setting concerns only a service's commands, its start and stop, or its file descriptors. */
export const isLifecycleKey = (key: string): boolean => lifecycleKeys.test(key)

const unconfiningKeys = anyOf(`Environment(File)? WorkingDirectory UMask (Load|Set)Credential Delegate
  (State|Cache|Logs|Runtime|Configuration)Directory(Mode|Preserve)? Syslog(Identifier|Level|Facility) LogExtraFields
  Memory(Min|Low|High|Max|SwapMax|Limit) CPU(Quota|Weight|Shares) IOWeight TasksMax (CPU|Memory|IO|Tasks)Accounting
  Limit[A-Z]+ Nice OOM(Policy|ScoreAdjust)`)

/** Whether a service with these settings may have fewer rights than root. */
export const isConfined = (options: readonly UnitOption[]): boolean =>
  options.some(({ section, name }) => section === 'Service' && !isLifecycleKey(name) && !unconfiningKeys.test(name))

/** The assignments in `[Service]` as systemd splits them, including those of unknown keys. */
export function readServiceOptions(text: string): readonly UnitOption[] {
  let section = ''
  return parseUnitFile(text).blocks.flatMap((block) => {
    if (block.kind === 'header') section = block.name
    return block.kind === 'assignment' && section === 'Service'
      ? [{ section, name: block.key, value: block.value }]
      : []
  })
}

/**
 * The container client that root may run for a unit. A confined unit may be able to replace a program outside the
 * system's directories, so root looks that name up in its own `PATH`.
 */
export const trustedClient = (client: string, isUnitConfined: () => boolean): string =>
  /^(?:(?:\/usr|\/usr\/local|\/opt|\/snap)?\/s?bin\/)?\w+$/.test(client) || !isUnitConfined()
    ? client
    : client.slice(client.lastIndexOf('/') + 1)

/** How a script that is added to a unit finds its programs: its first command, and the container client to run. */
export type ScriptPrograms = { readonly setPath: string; readonly client: string }

const setSystemPath = 'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/opt/bin:/snap/bin; '

/**
 * A script that has more rights than its service runs no program that the service may be able to replace: none from the
 * unit's `PATH`, and no client that the unit itself runs only in its sandbox.
 *
 * @param prefix the script's `+` or `!`, which the unit's own command with this client has too
 */
export function scriptPrograms(options: readonly UnitOption[], client: string, prefix = ''): ScriptPrograms {
  if (prefix !== '') return { setPath: setSystemPath, client }
  const confinesOnlyStart = options.some(
    ({ name, value }) => /^(?:Permissions|RootDirectory)StartOnly$/.test(name) && parseBoolean(value) === true,
  )
  return { setPath: confinesOnlyStart ? setSystemPath : '', client: trustedClient(client, () => confinesOnlyStart) }
}
