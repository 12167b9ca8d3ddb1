/** The state of one service, as plain data with the schema by which a new supervisor reads it from disk. */
import { execKeys } from '@cluster/unit-manager'
import * as v from 'valibot'

/** systemd's SubStates of a service, each with its ActiveState. */
const activeStates = {
  dead: 'inactive',
  condition: 'activating',
  'start-pre': 'activating',
  start: 'activating',
  'start-post': 'activating',
  running: 'active',
  exited: 'active',
  reload: 'reloading',
  stop: 'deactivating',
  'stop-sigterm': 'deactivating',
  'stop-sigkill': 'deactivating',
  'stop-post': 'deactivating',
  'final-sigterm': 'deactivating',
  'final-sigkill': 'deactivating',
  failed: 'failed',
  'auto-restart': 'activating',
} as const

export type ServiceSubState = keyof typeof activeStates
export const serviceSubStates = Object.keys(activeStates) as readonly ServiceSubState[]

/** The ActiveState of a SubState. */
export const subStateToActiveState = (subState: ServiceSubState): string => activeStates[subState]

const optionalNumber = v.optional(v.number())
const commandSchema = v.object({ key: v.picklist(execKeys), index: v.number() })
const exitSchema = v.variant('kind', [
  v.object({ kind: v.literal('exited'), status: v.number() }),
  // Node has no number for a real-time signal.
  v.object({ kind: v.literal('killed'), signal: v.optional(v.number(), 0) }),
  // Setup failed before a process existed.
  v.object({ kind: v.literal('unstarted') }),
  // The supervisor that spawned the process died, so the exit status is lost. This counts as a failure.
  v.object({ kind: v.literal('unknown') }),
])

export const serviceStateSchema = v.object({
  subState: v.picklist(serviceSubStates),
  result: v.picklist(['success', 'exit-code', 'signal', 'timeout', 'resources', 'start-limit-hit', 'exec-condition']),
  mainPid: optionalNumber,
  controlPid: optionalNumber,
  /** The `Exec…=` command of the main or control process, from the request to spawn it until it has exited. */
  mainCommand: v.optional(commandSchema),
  controlCommand: v.optional(commandSchema),
  /** How the last main process ended. */
  mainExit: v.optional(exitSchema),
  /** The `Exec…=` command whose failure set `result`. Absent for the first `ExecStart=`: see `mainExit`. */
  failedCommand: v.optional(v.object({ place: commandSchema, exit: exitSchema })),
  /** The monotonic time at which the current timeout expires, and the state machine must get a `tick` event. */
  deadlineMs: optionalNumber,
  /** The monotonic time at which the service entered `running`. `RuntimeMaxSec=` counts from here, across reloads. */
  upSinceMs: optionalNumber,
  /** Whether all commands of the last `ExecReload=` have succeeded. */
  hasReloaded: v.optional(v.boolean()),
  /** A stop was requested, which suppresses `Restart=`. */
  stopAsked: v.boolean(),
  /** systemd's InvocationID: 32 hex digits, new for every start. */
  invocationId: v.optional(v.string()),
  startsSince: v.optional(v.object({ sinceMs: v.number(), count: v.number() })),
  /** The number of automatic restarts since the last requested start. */
  restarts: v.number(),
})

export type ServiceState = Readonly<v.InferOutput<typeof serviceStateSchema>>
export type ServiceResult = ServiceState['result']
/** How a process ended. */
export type ProcessExit = v.InferOutput<typeof exitSchema>
/** Identifies a command in the unit file by key and position. */
export type ExecCommandRef = v.InferOutput<typeof commandSchema>

/** A service that never ran. */
export const initialServiceState: ServiceState = { subState: 'dead', result: 'success', stopAsked: false, restarts: 0 }
