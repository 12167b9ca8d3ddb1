/** The `[Service]` settings that control the lifecycle of a service. */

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
