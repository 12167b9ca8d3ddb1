/** The `[Service]` settings that control the lifecycle of a service. */
import type { UnitExit } from '../unit-manager.ts'

/** The commands of a service, by their key in `[Service]`. */
export const execKeys = [
  'ExecCondition',
  'ExecStartPre',
  'ExecStart',
  'ExecStartPost',
  'ExecReload',
  'ExecStop',
  'ExecStopPost',
] as const
export type ExecKey = (typeof execKeys)[number]

export const restartPolicies = [
  'no',
  'always',
  'on-success',
  'on-failure',
  'on-abnormal',
  'on-watchdog',
  'on-abort',
] as const
export type RestartPolicy = (typeof restartPolicies)[number]

/** Exit statuses and signals, as `SuccessExitStatus=` lists them. */
export type ExitStatusSet = { readonly statuses: ReadonlySet<number>; readonly signals: ReadonlySet<number> }

/** The lifecycle settings of a service. Times are in milliseconds; `Infinity` disables a timeout. */
export type ServiceLifecycleSettings = {
  readonly type: 'simple' | 'exec' | 'oneshot'
  readonly remainAfterExit: boolean
  readonly restart: RestartPolicy
  readonly restartMs: number
  readonly startTimeoutMs: number
  readonly stopTimeoutMs: number
  readonly runtimeMaxMs: number
  readonly killMode: 'control-group' | 'mixed' | 'process' | 'none'
  readonly killSignal: number
  readonly finalKillSignal: number
  readonly sendSigkill: boolean
  readonly sendSighup: boolean
  /** `TimeoutStartFailureMode=`. */
  readonly startTimeoutMode: 'terminate' | 'kill'
  readonly startLimit: { readonly burst: number; readonly intervalMs: number }
  readonly successExits: ExitStatusSet
  readonly restartPreventExits: ExitStatusSet
  readonly restartForceExits: ExitStatusSet
  /** The commands of each key in order. The state machine only needs to know whether they have the `-` prefix. */
  readonly commands: Readonly<Record<ExecKey, readonly { readonly ignoreFailure: boolean }[]>>
}

/** How a main process ended, if there was one and that is known. */
type ProcessExit = UnitExit | { readonly kind: 'unstarted' | 'unknown' }

/** SIGHUP, SIGINT, SIGPIPE and SIGTERM, which systemd counts as a clean exit of a daemon. */
const cleanExitSignals: ReadonlySet<number> = new Set([1, 2, 13, 15])

const includes = ({ statuses, signals }: ExitStatusSet, exit: ProcessExit): boolean =>
  exit.kind === 'exited' ? statuses.has(exit.status) : exit.kind === 'killed' && signals.has(exit.signal)

/** Whether this end of the main process counts as a success. */
export function isCleanMainExit({ type, successExits }: ServiceLifecycleSettings, exit: ProcessExit): boolean {
  if (includes(successExits, exit)) return true
  if (exit.kind === 'exited') return exit.status === 0
  return exit.kind === 'killed' && type !== 'oneshot' && cleanExitSignals.has(exit.signal)
}

/** Whether `Restart=` and the related exit status lists call for a restart after this result. */
export function shouldRestart(
  rules: ServiceLifecycleSettings,
  { result, mainExit }: { readonly result: string; readonly mainExit?: ProcessExit | undefined },
): boolean {
  if (result === 'start-limit-hit') return false
  if (mainExit !== undefined && includes(rules.restartPreventExits, mainExit)) return false
  if (mainExit !== undefined && includes(rules.restartForceExits, mainExit)) return true
  const isFailure = result !== 'success' && result !== 'exec-condition'
  return {
    no: false,
    // There is no watchdog here, because it needs sd_notify.
    'on-watchdog': false,
    always: result !== 'exec-condition',
    'on-success': result === 'success',
    'on-failure': isFailure,
    'on-abnormal': isFailure && result !== 'exit-code',
    'on-abort': result === 'signal',
  }[rules.restart]
}

/** The starts of a service in the current `StartLimitIntervalSec=`. */
export type StartCount = { readonly sinceMs: number; readonly count: number }

/** Counts one more start. Returns undefined if the start limit refuses it. */
export function countStart({ startLimit }: ServiceLifecycleSettings, starts: StartCount | undefined, nowMs: number) {
  const { burst, intervalMs } = startLimit
  const isLimited = burst > 0 && intervalMs > 0
  if (!isLimited || starts === undefined || starts.sinceMs + intervalMs < nowMs) return { sinceMs: nowMs, count: 1 }
  return starts.count < burst ? { ...starts, count: starts.count + 1 } : undefined
}
