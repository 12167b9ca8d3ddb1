/** A running service: its processes, their output as log lines, and the states that systemd would report. */

import { join } from 'node:path'
import type { Logger } from '@cluster/prelude'
import type { Environment } from '@cluster/unit-file/internal'
import {
  classifyActiveState,
  hasEnded,
  isTerminationSignal,
  type ServiceDefinition,
  type UnitExit,
} from '@cluster/unit-manager'
import { unitRuntimeDirectory } from './saved-state.ts'
import { removeRuntimeDirectories } from './service/directories.ts'
import { runExecProbe } from './service/exec-probe.ts'
import { createServiceProcesses } from './service/service-processes.ts'
import { initialServiceState, type ServiceState, subStateToActiveState } from './service/service-state.ts'
import { msSinceBoot, newInvocationId, type UnitController, type UnitControllerDeps } from './unit-controller.ts'
import { openUnitOutputPipe, type UnitOutputPipe } from './unit-output.ts'

export type ServiceController = UnitController & {
  /** Resets the start limit counter, like `systemctl reset-failed`. */
  readonly resetFailed: () => void
  readonly killAll: () => void
  /** Ends or skips the wait of `DrainSec=` for the current invocation. */
  readonly cancelDrain: () => void
  /** Runs the command of a health check, after killing the previous one. Resolves to why it failed. */
  readonly probe: (command: string, timeoutMs: number) => Promise<string | undefined>
  /** Runs `ExecReload=`, and resolves to whether it has succeeded. */
  readonly reload: () => Promise<boolean>
}

export type ServiceControllerDeps = UnitControllerDeps & {
  readonly directory: string
  readonly baseEnvironment: () => Environment
  /** Called before an automatic restart by `Restart=`, for which no job exists yet. */
  readonly onRestart: () => void
  readonly managerLog: Logger
}

export function createServiceController(context: ServiceControllerDeps): ServiceController {
  const { name, log, directory, managerLog } = context
  let service: ServiceDefinition | undefined
  let output: UnitOutputPipe | undefined
  let onReloaded: (() => void) | undefined
  let probing: AbortController | undefined
  let startedAtMs: number | undefined

  const processes = createServiceProcesses({
    nowMs: msSinceBoot,
    baseEnvironment: context.baseEnvironment,
    openJournal: () => {
      if (output === undefined) throw new Error('the pipe of the unit is not open')
      return output.openForChild()
    },
    say: log.say,
    onChange: changed,
    // Restart on the next tick: `onRestartDue` is called in the middle of a step of the service's state machine.
    onRestartDue: () => setImmediate(restart),
  })
  const state = (): ServiceState => processes.kept().state
  const activeState = (): string => subStateToActiveState(state().subState)

  function changed(before: ServiceState): void {
    const { subState, result, invocationId } = state()
    if (subState !== 'reload') onReloaded?.()
    noteActiveState()
    // Report `auto-restart` as the end of the invocation, so that a waiting start job and `BindsTo=` units react to it.
    const isOver = subState === 'auto-restart'
    const is = isOver ? (result === 'success' ? 'inactive' : 'failed') : activeState()
    // Wait for pending I/O before logging an unterminated last line: more output may still be in the pipe.
    if (hasEnded(is)) setImmediate(() => setImmediate(() => output?.flush()))
    if (hasEnded(is) && service?.preservesRuntimeDirectory === false) removeRuntimeDirectories(service)
    const isShort = before.invocationId !== invocationId && hasEnded(is)
    context.onChange({ was: subStateToActiveState(before.subState), is, hasFailed: is === 'failed' }, isShort)
  }

  function noteActiveState(): void {
    if (classifyActiveState(activeState()) === 'running') {
      const nowMs = msSinceBoot()
      startedAtMs ??= Math.round(Date.now() - nowMs + (state().upSinceMs ?? nowMs))
    } else {
      startedAtMs = undefined
      probing?.abort()
    }
  }

  function restart(): void {
    if (state().subState !== 'auto-restart') return
    context.onRestart()
    processes.send({ type: 'restart', invocationId: newInvocationId() })
  }

  function onLine(line: string): void {
    const { program } = processes.kept()
    const prefix = service?.hasLevelPrefix === false ? undefined : /^<([0-7])>/.exec(line)
    log.write(prefix == null ? line : line.slice(3), {
      priority: prefix == null ? (service?.level ?? 6) : Number(prefix[1]),
      program: service?.identifier ?? program,
      pid: state().controlPid ?? state().mainPid,
    })
  }

  async function openOutput(): Promise<void> {
    output ??= await openUnitOutputPipe(join(unitRuntimeDirectory(directory, name), 'output'), onLine)
  }

  return {
    states: () => ({ activeState: activeState(), subState: state().subState }),
    details() {
      const { result, mainPid, invocationId, restarts, stopAsked, mainExit } = state()
      const isByOthers = stopAsked || (mainExit?.kind === 'killed' && isTerminationSignal(mainExit.signal))
      const wasStopped = hasEnded(activeState()) && isByOthers ? true : undefined
      const exit = exitOf(state())
      return { result, mainPid, restarts: restarts || undefined, invocationId, exit, wasStopped, startedAtMs }
    },
    define(definition) {
      if (definition.kind !== 'service') return
      service = definition.service
      processes.define(service)
    },
    async start(isStillWanted) {
      try {
        await openOutput()
      } catch (error) {
        managerLog.error('unit cannot be started', { unit: name, error })
      }
      if (isStillWanted()) processes.send({ type: 'start', invocationId: newInvocationId() })
    },
    stop: () => processes.send({ type: 'stop' }),
    killAll: processes.killAll,
    cancelDrain: processes.cancelDrain,
    async probe(command, timeoutMs) {
      if (service === undefined) return 'the unit is not loaded'
      probing?.abort()
      probing = new AbortController()
      const pipePath = join(unitRuntimeDirectory(directory, name), 'check-output')
      const baseEnvironment = context.baseEnvironment()
      return await runExecProbe({ service, baseEnvironment, command, timeoutMs, pipePath }, probing.signal)
    },
    resetFailed: () => processes.send({ type: 'reset-failed' }),
    async reload() {
      processes.send({ type: 'reload' })
      if (state().subState === 'reload') {
        await new Promise<void>((resolve) => {
          onReloaded = resolve
        })
      }
      return state().hasReloaded === true
    },
    savedState() {
      const { state: kept, leaders, program } = processes.kept()
      return { service: kept, leaders, program }
    },
    async adopt({ service: kept, leaders, program }) {
      if (kept !== initialServiceState && leaders.length > 0) await openOutput()
      processes.adopt({ state: kept, leaders, program })
      noteActiveState()
    },
    close() {
      probing?.abort()
      processes.close()
      output?.close()
      output = undefined
    },
  }
}

/** The exit status or signal that ended the service's last run; undefined if the supervisor did not see it. */
function exitOf({ mainPid, mainExit, failedCommand }: ServiceState): UnitExit | undefined {
  const exit = failedCommand?.exit ?? (mainPid === undefined ? mainExit : undefined)
  if (exit === undefined || exit.kind === 'unknown' || exit.kind === 'unstarted') return undefined
  return failedCommand === undefined ? exit : { ...exit, command: failedCommand.place }
}
