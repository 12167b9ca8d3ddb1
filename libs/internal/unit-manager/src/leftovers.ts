/** Processes that outlive their service, as `KillMode=process`, `KillMode=none` and `SendSIGKILL=no` allow. Pure. */
import type { UnitFailureReason } from './diagnose/unit-reason.ts'

/** A process in the control group of a service that has ended. */
export type LeftoverProcess = { readonly pid: number; readonly program: string }

/** A service that has ended, and its first processes that still run. It may have been unloaded since. */
export type Leftover = { readonly unit: string; readonly processes: readonly LeftoverProcess[] }

/** The first of these processes, without their arguments, because those may hold secrets. */
export const toLeftoverProcesses = (
  processes: readonly { readonly pid: number; readonly commandLine: string }[],
): readonly LeftoverProcess[] =>
  processes.slice(0, 3).map(({ pid, commandLine }) => ({
    pid,
    program: (commandLine.split(' ')[0]?.split('/').at(-1) ?? '').slice(0, 40),
  }))

/** Why a service with `AtMostOne=true` or with data waits, and the command that ends the wait. */
export const lingeringReason = ({ unit, processes }: Leftover): UnitFailureReason => ({
  kind: 'lingering',
  text: `systemd has stopped it, and left running: ${processes.map(({ pid, program }) => `${program} (PID ${pid})`).join(', ')}`,
  hint: `the unit waits until no process is left. To end them, on its machine: systemctl kill --signal=KILL ${unit}`,
})
