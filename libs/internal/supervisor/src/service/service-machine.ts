/**
 * The state machine of one service: a pure transition function that returns effects for service-processes.ts to
 * execute. States, results and their order follow systemd.service(5) and systemd's service.c.
 */

import {
  countStart,
  type ExecKey,
  isCleanMainExit,
  type ServiceLifecycleSettings,
  shouldRestart,
} from '@cluster/unit-manager'
import {
  type ExecCommandRef,
  initialServiceState,
  type ProcessExit,
  type ServiceResult,
  type ServiceState,
  type ServiceSubState,
  subStateToActiveState,
} from './service-state.ts'

/** As in systemd, `ExecStart=` runs the `main` process; other commands, such as `ExecStop=`, run a `control` one. */
export type ProcessRole = 'main' | 'control'

export type ServiceEvent =
  /** A start of the service was requested. */
  | { readonly type: 'start'; readonly invocationId: string }
  /** `RestartSec=` has elapsed. */
  | { readonly type: 'restart'; readonly invocationId: string }
  /** Resets the start limit counter, like `systemctl reset-failed`. */
  | { readonly type: 'reset-failed' }
  | { readonly type: 'stop' }
  | { readonly type: 'reload' }
  | { readonly type: 'spawned'; readonly role: ProcessRole; readonly pid: number }
  /** Also sent for a command that could not be spawned, with systemd's status for that, such as 203 (EXEC). */
  | { readonly type: 'exited'; readonly role: ProcessRole; readonly exit: ProcessExit }
  /** The outcome of a `kill` effect. `waits` is true if the signal reached any process. */
  | { readonly type: 'signalled'; readonly waits: boolean }
  /** No process of the unit is left. The caller polls for this in the SIGTERM and SIGKILL states. */
  | { readonly type: 'gone' }
  /** The timeout of the current substate (`deadlineMs`) has expired. */
  | { readonly type: 'tick' }

export type ServiceEffect =
  /** Spawn a command. The caller replies with a `spawned` event, or with `exited` if it cannot be started. */
  | { readonly type: 'spawn'; readonly role: ProcessRole; readonly place: ExecCommandRef }
  /** Send a signal; the caller replies with `signalled`. `everyone` includes processes other than main and control. */
  | { readonly type: 'kill'; readonly signal: number; readonly hangUp: boolean; readonly everyone: boolean }
  /** Sends SIGKILL to the control process (such as `ExecReload=`) that was running before this transition. */
  | { readonly type: 'kill-control' }
  /** `RestartSec=` has elapsed; the caller responds with a `restart` event. */
  | { readonly type: 'restart-due' }

export type ServiceTransition = { readonly state: ServiceState; readonly effects: readonly ServiceEffect[] }

/** Whether this is a `…-sigterm` or `…-sigkill` substate, in which the caller must poll until no process is left. */
export const isSigtermOrSigkillState = (subState: ServiceSubState): boolean => /-sig(term|kill)$/.test(subState)

/**
 * Returns the next state and the effects to execute. An event that does not apply to the state is ignored.
 *
 * @param nowMs monotonic time
 */
export function stepService(
  rules: ServiceLifecycleSettings,
  state: ServiceState,
  event: ServiceEvent,
  nowMs: number,
): ServiceTransition {
  const step: Step = { rules, nowMs, state, effects: [] }
  switch (event.type) {
    case 'start':
      if (state.subState === 'dead' || state.subState === 'failed') onStart(step, event.invocationId, 0)
      break
    case 'restart':
      if (state.subState === 'auto-restart') onStart(step, event.invocationId, state.restarts + 1)
      break
    case 'reset-failed':
      if (state.subState === 'failed') set(step, { startsSince: undefined })
      break
    case 'stop':
      onStop(step)
      break
    case 'reload':
      if (state.subState === 'running' || state.subState === 'exited') onReload(step)
      break
    case 'spawned':
      onSpawned(step, event.role, event.pid)
      break
    case 'exited':
      if (event.role === 'main') onMainExited(step, event.exit)
      else onControlExited(step, event.exit)
      break
    case 'signalled':
      if (!event.waits) escalate(step, 'success')
      break
    case 'gone':
      leaveSignalIfGone(step, 'success')
      break
    case 'tick':
      if (state.deadlineMs !== undefined && nowMs >= state.deadlineMs) onDeadline(step)
      break
    default:
      event satisfies never
  }
  return { state: step.state, effects: step.effects }
}

/** Accumulates the new state and the effects of one event. `state` is replaced, never mutated. */
type Step = {
  readonly rules: ServiceLifecycleSettings
  readonly nowMs: number
  state: ServiceState
  readonly effects: ServiceEffect[]
}

function set(step: Step, change: Partial<ServiceState>): Step {
  step.state = { ...step.state, ...change }
  return step
}

/** Records a result. The first failure wins, as in systemd. */
function recordResult(step: Step, result: ServiceResult): Step {
  return step.state.result === 'success' ? set(step, { result }) : step
}

function enter(step: Step, subState: ServiceSubState, timeoutMs = Number.POSITIVE_INFINITY): Step {
  return set(step, {
    subState,
    deadlineMs: timeoutMs === Number.POSITIVE_INFINITY ? undefined : step.nowMs + timeoutMs,
  })
}

const has = ({ rules }: Step, key: ExecKey): boolean => rules.commands[key].length > 0

/** Emits a `spawn` effect: the main process for `ExecStart=`, a control process for every other key. */
function spawn(step: Step, key: ExecKey, index = 0): Step {
  const place: ExecCommandRef = { key, index }
  const role = key === 'ExecStart' ? 'main' : 'control'
  set(step, role === 'main' ? { mainCommand: place } : { controlCommand: place })
  step.effects.push({ type: 'spawn', role, place })
  return step
}

function onStart(step: Step, invocationId: string, restarts: number): Step {
  const startsSince = countStart(step.rules, step.state.startsSince, step.nowMs)
  if (startsSince === undefined) {
    // Like systemd, keep the result of the last invocation if it failed.
    const result = step.state.result === 'success' ? 'start-limit-hit' : step.state.result
    return set(step, { subState: 'failed', result, deadlineMs: undefined })
  }
  step.state = { ...initialServiceState, invocationId, restarts, startsSince }
  if (!has(step, 'ExecCondition')) return enterStartPre(step)
  return spawn(enter(step, 'condition', step.rules.startTimeoutMs), 'ExecCondition')
}

function enterStartPre(step: Step): Step {
  if (!has(step, 'ExecStartPre')) return enterStart(step)
  return spawn(enter(step, 'start-pre', step.rules.startTimeoutMs), 'ExecStartPre')
}

function enterStart(step: Step): Step {
  // A oneshot service may have only an ExecStop= and no ExecStart=.
  if (!has(step, 'ExecStart')) return enterStartPost(step)
  return spawn(enter(step, 'start', step.rules.startTimeoutMs), 'ExecStart')
}

function enterStartPost(step: Step): Step {
  if (!has(step, 'ExecStartPost')) return enterRunning(step)
  return spawn(enter(step, 'start-post', step.rules.startTimeoutMs), 'ExecStartPost')
}

/** Enters `running`, or `exited` or the stop sequence if the main process has already ended. */
function enterRunning(step: Step): Step {
  if (step.state.result !== 'success') return enterSignal(step, 'stop-sigterm', step.state.result)
  if (step.state.mainCommand !== undefined) {
    const upSinceMs = step.state.upSinceMs ?? step.nowMs
    set(step, { upSinceMs })
    return enter(step, 'running', upSinceMs + step.rules.runtimeMaxMs - step.nowMs)
  }
  if (step.rules.remainAfterExit) return enter(step, 'exited')
  return enterStop(step, 'success')
}

function enterStop(step: Step, result: ServiceResult): Step {
  recordResult(step, result)
  if (!has(step, 'ExecStop')) return enterSignal(step, 'stop-sigterm', 'success')
  return spawn(enter(step, 'stop', step.rules.stopTimeoutMs), 'ExecStop')
}

type SignalState = 'stop-sigterm' | 'stop-sigkill' | 'final-sigterm' | 'final-sigkill'

function enterSignal(step: Step, subState: SignalState, result: ServiceResult): Step {
  recordResult(step, result)
  const { rules } = step
  const isKill = subState === 'stop-sigkill' || subState === 'final-sigkill'
  enter(step, subState, rules.stopTimeoutMs)
  if (rules.killMode === 'none') return escalate(step, 'success')
  step.effects.push({
    type: 'kill',
    signal: isKill ? rules.finalKillSignal : rules.killSignal,
    hangUp: rules.sendSighup && !isKill,
    everyone: rules.killMode === 'control-group' || (rules.killMode === 'mixed' && isKill),
  })
  return step
}

function enterStopPost(step: Step, result: ServiceResult): Step {
  recordResult(step, result)
  if (!has(step, 'ExecStopPost')) return enterSignal(step, 'final-sigterm', 'success')
  return spawn(enter(step, 'stop-post', step.rules.stopTimeoutMs), 'ExecStopPost')
}

function enterDead(step: Step, result: ServiceResult): Step {
  recordResult(step, result)
  // Stop tracking processes that survived the stop.
  set(step, { mainPid: undefined, controlPid: undefined, mainCommand: undefined, controlCommand: undefined })
  if (!step.state.stopAsked && shouldRestart(step.rules, step.state)) {
    return enter(step, 'auto-restart', step.rules.restartMs)
  }
  const ended = step.state.result === 'success' || step.state.result === 'exec-condition'
  return enter(step, ended ? 'dead' : 'failed')
}

function onStop(step: Step): Step {
  const { subState, result } = step.state
  if (subState === 'dead' || subState === 'failed') return step
  set(step, { stopAsked: true })
  if (subState === 'auto-restart') return enter(step, result === 'success' ? 'dead' : 'failed')
  if (subState === 'running' || subState === 'exited') return enterStop(step, 'success')
  // A service that is already stopping only needs `stopAsked`, which prevents the automatic restart.
  return subStateToActiveState(subState) === 'deactivating' ? step : enterSignal(step, 'stop-sigterm', 'success')
}

function onReload(step: Step): Step {
  if (!has(step, 'ExecReload')) return step
  set(step, { hasReloaded: false })
  return spawn(enter(step, 'reload', step.rules.startTimeoutMs), 'ExecReload')
}

function onSpawned(step: Step, role: ProcessRole, pid: number): Step {
  if (role === 'control') return set(step, { controlPid: pid })
  set(step, { mainPid: pid })
  return step.state.subState === 'start' && step.rules.type !== 'oneshot' ? enterStartPost(step) : step
}

function onMainExited(step: Step, exit: ProcessExit): Step {
  const place = step.state.mainCommand
  if (place === undefined) return step
  const { rules } = step
  const ignored = rules.commands[place.key][place.index]?.ignoreFailure === true
  const result = ignored ? 'success' : resultOf(exit, isCleanMainExit(rules, exit))
  const isLater = result !== 'success' && place.index > 0 && step.state.result === 'success'
  set(step, { mainPid: undefined, mainCommand: undefined, mainExit: exit })
  if (isLater) set(step, { failedCommand: { place, exit } })
  recordResult(step, result)
  switch (step.state.subState) {
    case 'start': {
      if (result !== 'success' || rules.type !== 'oneshot') {
        return result === 'success' ? enterRunning(step) : enterSignal(step, 'stop-sigterm', result)
      }
      const index = place.index + 1
      if (index >= rules.commands.ExecStart.length) return enterStartPost(step)
      return spawn(step, 'ExecStart', index)
    }
    case 'running':
      return enterRunning(step)
    case 'stop':
      // Wait for the ExecStop= process if it is still running.
      return step.state.controlCommand === undefined ? enterSignal(step, 'stop-sigterm', result) : step
    default:
      // Only a …-sigterm or …-sigkill substate can end here. The others wait for the control process to exit.
      return leaveSignalIfGone(step, result)
  }
}

function onControlExited(step: Step, exit: ProcessExit): Step {
  const place = step.state.controlCommand
  if (place === undefined) return step
  const commands = step.rules.commands[place.key]
  const ignored = commands[place.index]?.ignoreFailure === true
  const result = ignored ? 'success' : resultOf(exit, exit.kind === 'exited' && exit.status === 0)
  const isToBlame = result !== 'success' && step.state.result === 'success' && place.key !== 'ExecReload'
  set(step, { controlPid: undefined, controlCommand: undefined })
  if (isToBlame) set(step, { failedCommand: { place, exit } })
  const { subState } = step.state
  if (isSigtermOrSigkillState(subState)) return leaveSignalIfGone(step, result)
  const isInSequence = /^(condition|start-pre|start-post|reload|stop|stop-post)$/.test(subState)
  const hasNext = isInSequence && result === 'success' && place.index + 1 < commands.length
  if (hasNext) return spawn(step, place.key, place.index + 1)
  switch (subState) {
    case 'condition':
      if (result === 'success') return enterStartPre(step)
      // For ExecCondition=, status 1 to 254 skips the start; 255 or a signal fails the unit.
      return enterSignal(step, 'stop-sigterm', exit.kind === 'exited' && exit.status < 255 ? 'exec-condition' : result)
    case 'start-pre':
      return result === 'success' ? enterStart(step) : enterSignal(step, 'stop-sigterm', result)
    case 'start-post':
      return result === 'success' ? enterRunning(step) : enterSignal(step, 'stop-sigterm', result)
    case 'reload':
      // A failed reload leaves the service running.
      return enterRunning(set(step, { hasReloaded: result === 'success' }))
    case 'stop':
      return enterSignal(step, 'stop-sigterm', result)
    case 'stop-post':
      return enterSignal(step, 'final-sigterm', result)
    default:
      return step
  }
}

/** Goes from a `…-sigterm` substate to `…-sigkill` if `SendSIGKILL=` allows, or else ends this phase of the stop. */
function escalate(step: Step, result: ServiceResult): Step {
  const { subState } = step.state
  if (step.rules.sendSigkill && subState === 'stop-sigterm') return enterSignal(step, 'stop-sigkill', result)
  if (step.rules.sendSigkill && subState === 'final-sigterm') return enterSignal(step, 'final-sigkill', result)
  return leaveSignal(step, result)
}

function leaveSignal(step: Step, result: ServiceResult): Step {
  if (!isSigtermOrSigkillState(step.state.subState)) return step
  return step.state.subState.startsWith('stop') ? enterStopPost(step, result) : enterDead(step, result)
}

/** Leaves a `…-sigterm` or `…-sigkill` substate once both the main and the control process have exited. */
const leaveSignalIfGone = (step: Step, result: ServiceResult): Step =>
  step.state.mainCommand === undefined && step.state.controlCommand === undefined ? leaveSignal(step, result) : step

function onDeadline(step: Step): Step {
  const { startTimeoutMode } = step.rules
  switch (step.state.subState) {
    case 'condition':
    case 'start-pre':
    case 'start':
    case 'start-post':
      return enterSignal(step, startTimeoutMode === 'kill' ? 'stop-sigkill' : 'stop-sigterm', 'timeout')
    case 'running':
      return enterStop(step, 'timeout')
    case 'reload':
      // A reload timeout kills only the ExecReload= process.
      step.effects.push({ type: 'kill-control' })
      set(step, { controlPid: undefined, controlCommand: undefined })
      return enterRunning(step)
    case 'stop':
      return enterSignal(step, 'stop-sigterm', 'timeout')
    case 'stop-post':
      return enterSignal(step, 'final-sigterm', 'timeout')
    case 'auto-restart':
      set(step, { deadlineMs: undefined })
      step.effects.push({ type: 'restart-due' })
      return step
    default:
      return escalate(step, 'timeout')
  }
}

const resultOf = (exit: ProcessExit, isClean: boolean): ServiceResult =>
  isClean ? 'success' : exit.kind === 'killed' ? 'signal' : exit.kind === 'unstarted' ? 'resources' : 'exit-code'
