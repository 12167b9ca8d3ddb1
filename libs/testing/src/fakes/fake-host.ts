/** The port through which the fake systemd runs simulated programs. */
import type { UnitExit } from '@cluster/unit-manager'

/** The main process of a service, as the fake systemd asks for it. */
export type FakeProcessRequest = {
  readonly unit: string
  /** The first `ExecStart=`, with specifiers expanded. Variables are not expanded. */
  readonly argv: readonly string[]
  /** The unit file that the process is started from. */
  readonly text: string
  /** Ends the process. It may be called from `terminate`, but not from `spawn`. */
  readonly exit: (exit: UnitExit) => void
}

/** A simulated process. */
export type FakeProcess = {
  /** Called when a stop job begins. `terminate` follows after `DrainSec=`. */
  readonly onStop?: () => void
  /** SIGTERM. A process that has not exited after `TimeoutStopSec=` is killed. */
  readonly terminate: () => void
  /** Called once when the process is gone, whatever the cause: its exit, SIGKILL, `crash` or `reboot`. */
  readonly onEnded?: () => void
}

/**
 * The programs and files of a fake machine. With a host, timers elapse by themselves, and the services that it runs
 * follow `Restart=`, `RestartSec=`, the start limit, `TimeoutStartSec=` of a oneshot, and `TimeoutStopSec=`.
 */
export type FakeHost = {
  /** Starts a program. `undefined` gives the behaviour without a host: a oneshot ends at once, other services stay. */
  readonly spawn: (request: FakeProcessRequest) => FakeProcess | undefined
  /** Decides conditions such as `ConditionPathExists=`. Default: all paths exist, except below `/nonexistent`. */
  readonly hasPath?: ((path: string) => boolean) | undefined
}
