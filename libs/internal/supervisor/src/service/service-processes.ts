/**
 * The processes of one service: executes the effects of the state machine in service-machine.ts (spawn, kill, timers)
 * and feeds the results back to it as events.
 */

import { backoffMs, timerMsMax, tryOrUndefined } from '@cluster/prelude'
import type { Environment } from '@cluster/unit-file/internal'
import { isDrainCommand, type ServiceDefinition } from '@cluster/unit-manager'
import { match } from 'ts-pattern'
import type { UnitLog } from '../unit-log.ts'
import { isAlive, listProcesses, type ProcessIdentity, readProcess, selectUnitProcesses } from './process-table.ts'
import {
  isSigtermOrSigkillState,
  type ProcessRole,
  type ServiceEffect,
  type ServiceEvent,
  stepService,
} from './service-machine.ts'
import { type ExecCommandRef, initialServiceState, type ServiceState } from './service-state.ts'
import { spawnCommand } from './spawn-command.ts'

export type ServiceProcessesOptions = {
  /** Monotonic milliseconds, comparable with the times in a state saved by an earlier supervisor. */
  readonly nowMs: () => number
  readonly baseEnvironment: () => Environment
  readonly openJournal: () => number
  /** Writes a supervisor message to the unit's log, with a syslog priority. */
  readonly say: (message: string, priority: number) => void
  /** Called after an event has changed the service's state, once all the events that it caused are processed too. */
  readonly onChange: (before: ServiceState) => void
  /** Called when `RestartSec=` has elapsed. */
  readonly onRestartDue: () => void
}

export type ServiceProcessesSnapshot = {
  readonly state: ServiceState
  readonly leaders: readonly ProcessIdentity[]
  readonly program: string
}

/** The interval for polling processes that are not our children. It grows exponentially. */
const pollBackoff = { initialMs: 10, maxMs: 250 }

export function createServiceProcesses(options: ServiceProcessesOptions) {
  const { nowMs, say } = options
  let definition: ServiceDefinition | undefined
  let state: ServiceState = initialServiceState
  let leaders: readonly ProcessIdentity[] = []
  let program = ''
  /** The main and control processes that an earlier supervisor spawned. They are not our children, so we poll. */
  const adopted = new Map<ProcessRole, ProcessIdentity>()
  const events: ServiceEvent[] = []
  let isStepping = false
  let deadline: NodeJS.Timeout | undefined
  let poll: NodeJS.Timeout | undefined
  let polls = 0
  let invocationWithoutDrain: string | undefined

  function send(event: ServiceEvent): void {
    events.push(event)
    if (isStepping) return
    isStepping = true
    const before = state
    try {
      for (let next = events.shift(); next !== undefined; next = events.shift()) take(next)
    } finally {
      isStepping = false
    }
    armDeadline()
    armPoll(before)
    if (state !== before) options.onChange(before)
  }

  function take(event: ServiceEvent): void {
    if (definition === undefined) return
    const before = state
    const step = stepService(definition.rules, state, event, nowMs())
    state = step.state
    if (state.invocationId !== before.invocationId) leaders = []
    report(say, event, before, state)
    for (const effect of step.effects) runEffect(effect, before)
  }

  const runEffect = (effect: ServiceEffect, before: ServiceState): unknown =>
    match(effect)
      .with({ type: 'spawn' }, ({ role, place }) => spawn(role, place))
      .with({ type: 'kill' }, (killing) => events.push({ type: 'signalled', waits: kill(killing) }))
      .with({ type: 'kill-control' }, () => before.controlPid !== undefined && signal(before.controlPid, 9))
      .with({ type: 'restart-due' }, () => options.onRestartDue())
      .exhaustive()

  function spawn(role: ProcessRole, { key, index }: ExecCommandRef): void {
    const command = definition?.commands[key][index]
    if (definition === undefined || command === undefined) {
      // A daemon-reload removed this `Exec…=` command in mid-sequence; treat it as having succeeded.
      return void events.push({ type: 'exited', role, exit: { kind: 'exited', status: 0 } })
    }
    if (isDrainCommand(command) && invocationWithoutDrain === state.invocationId) {
      return void events.push({ type: 'exited', role, exit: { kind: 'exited', status: 0 } })
    }
    const outcome = spawnCommand({
      service: definition,
      command,
      baseEnvironment: options.baseEnvironment(),
      ownEnvironment: ownEnvironment(state, key === 'ExecStopPost'),
      openJournal: options.openJournal,
    })
    if (outcome.kind === 'failed') {
      const { exit, message } = outcome
      say(`${key}=: ${message}${exit.kind === 'exited' ? ` (status ${exit.status})` : ''}`, 3)
      return void events.push({ type: 'exited', role, exit })
    }
    const { pid, startTicks } = outcome
    leaders = [...leaders.filter(isAlive), { pid, startTicks }]
    program = outcome.command
    adopted.delete(role)
    events.push({ type: 'spawned', role, pid })
    void outcome.ended.then((exit) => {
      // Ignore the late exit of a process that is no longer tracked.
      const current = role === 'main' ? state.mainPid : state.controlPid
      if (current === pid) send({ type: 'exited', role, exit })
    })
  }

  const kill = (effect: KillEffect): boolean => signalService({ state, leaders }, adopted, effect)

  function armDeadline(): void {
    clearTimeout(deadline)
    deadline = undefined
    if (state.deadlineMs === undefined) return
    const waitMs = Math.min(Math.max(0, state.deadlineMs - nowMs()), timerMsMax)
    // Round up: Node's timers are coarser than our clock, and the tick must not come early.
    deadline = setTimeout(() => send({ type: 'tick' }), Math.ceil(waitMs) + 1)
  }

  function armPoll(before: ServiceState): void {
    if (before.subState !== state.subState) polls = 0
    clearTimeout(poll)
    poll = undefined
    if (adopted.size === 0 && !isSigtermOrSigkillState(state.subState)) return
    poll = setTimeout(pollProcesses, backoffMs(pollBackoff, polls++))
  }

  function pollProcesses(): void {
    for (const [role, identity] of [...adopted]) {
      if (isAlive(identity)) continue
      adopted.delete(role)
      send({ type: 'exited', role, exit: { kind: 'unknown' } })
    }
    const isAlone = state.mainPid === undefined && state.controlPid === undefined
    if (isAlone && isSigtermOrSigkillState(state.subState) && members({ state, leaders }).length === 0)
      send({ type: 'gone' })
    armPoll(state)
  }

  return {
    kept: (): ServiceProcessesSnapshot => ({ state, leaders, program }),
    /** Replaces the settings and commands of the service. */
    define: (next: ServiceDefinition): void => {
      definition = next
    },
    send,
    /** Sends SIGKILL to every process, regardless of `KillMode=`. */
    killAll: (): void => void kill({ type: 'kill', signal: 9, hangUp: false, everyone: true }),
    /** Ends or skips the wait of `DrainSec=` for the current invocation. */
    cancelDrain: (): void => {
      const { invocationId, controlCommand: place, controlPid } = state
      invocationWithoutDrain = invocationId
      const command = place && definition?.commands[place.key][place.index]
      if (command !== undefined && isDrainCommand(command) && controlPid !== undefined) signal(-controlPid, 9)
    },
    /** Takes over the state of a dead supervisor. Its processes are not our children, so they are polled. */
    adopt: (kept: ServiceProcessesSnapshot): void => {
      const before = state
      state = kept.state
      leaders = kept.leaders
      program = kept.program
      for (const [role, pid, command] of [
        ['main', state.mainPid, state.mainCommand],
        ['control', state.controlPid, state.controlCommand],
      ] as const) {
        const identity = leaders.find((leader) => leader.pid === pid)
        if (identity !== undefined && isAlive(identity)) adopted.set(role, identity)
        // The saved process exited while no supervisor ran, or was never spawned, so its exit status is unknown.
        else if (command !== undefined) send({ type: 'exited', role, exit: { kind: 'unknown' } })
      }
      armDeadline()
      armPoll(before)
    },
    /** Cancels the timers. The processes keep running. */
    close: (): void => {
      clearTimeout(deadline)
      clearTimeout(poll)
      definition = undefined
    },
  }
}

type KillEffect = Extract<ServiceEffect, { type: 'kill' }>
type Tracked = Pick<ServiceProcessesSnapshot, 'state' | 'leaders'>

const members = ({ state, leaders }: Tracked) =>
  selectUnitProcesses(listProcesses(), { leaders, invocationId: state.invocationId })

/** Sends a signal to the service's processes. Returns whether there is any whose exit must be awaited. */
function signalService(
  service: Tracked,
  adopted: ReadonlyMap<ProcessRole, ProcessIdentity>,
  { signal: number, hangUp, everyone }: KillEffect,
): boolean {
  const own = [service.state.mainPid, service.state.controlPid].filter((pid) => pid !== undefined)
  const others = everyone ? members(service).map(({ pid }) => pid) : []
  const isOurChild = (pid: number): boolean =>
    own.includes(pid) && ![...adopted.values()].some((identity) => identity.pid === pid)
  let reached = false
  for (const pid of new Set([...own, ...others])) {
    const exists = signal(pid, number)
    // Wait for our own child even if it is a zombie, as its exit event will follow; for others only if they are alive.
    reached ||= exists && (isOurChild(pid) || readProcess(pid) !== undefined)
    if (hangUp) signal(pid, 1)
    // Send SIGCONT, because a stopped process cannot handle the signal.
    if (number !== 9) signal(pid, 18)
  }
  return reached
}

/** Logs process exits and state changes with systemd's wording. */
function report(say: UnitLog['say'], event: ServiceEvent, before: ServiceState, state: ServiceState): void {
  if (event.type === 'exited') {
    const place = event.role === 'main' ? before.mainCommand : before.controlCommand
    if (place === undefined) return
    const what = event.role === 'main' ? 'Main process' : `Process of ${place.key}=`
    const { exit } = event
    const how = match(exit)
      .with({ kind: 'exited' }, ({ status }) => `exited with status ${status}`)
      .with({ kind: 'killed' }, ({ signal: number }) => `was killed by signal ${number}`)
      .with({ kind: 'unstarted' }, () => 'was not started')
      .with({ kind: 'unknown' }, () => 'ended while nobody watched')
      .exhaustive()
    const isBad = exit.kind !== 'exited' || exit.status !== 0
    if (isBad) say(`${what} ${how}.`, 5)
  }
  if (before.subState === state.subState) return
  if (state.subState === 'failed') say(`Failed with result '${state.result}'.`, 4)
  else if (state.subState === 'dead') say('Stopped.', 6)
  else if (state.subState === 'running' && before.subState !== 'reload') say('Started.', 6)
  else if (state.subState === 'exited') say('Finished.', 6)
  else if (state.subState === 'auto-restart') say('Scheduled a restart.', 6)
  else if (state.subState === 'stop-sigkill' || state.subState === 'final-sigkill') {
    if (state.result === 'timeout') say('Did not stop in time. Killing.', 4)
  }
}

/** Sends a signal; false when there is no such process any more. */
const signal = (pid: number, number: number): boolean => tryOrUndefined(() => process.kill(pid, number)) ?? false

/**
 * The variables that systemd sets for a service's processes. @see systemd.exec(5), "Environment Variables Set on
 * Spawned Processes"
 */
function ownEnvironment({ invocationId, mainPid, mainExit, result }: ServiceState, tellsResult: boolean): Environment {
  const variables = new Map<string, string>()
  if (invocationId !== undefined) variables.set('INVOCATION_ID', invocationId)
  if (mainPid !== undefined) variables.set('MAINPID', String(mainPid))
  if (tellsResult) variables.set('SERVICE_RESULT', result)
  if (tellsResult && (mainExit?.kind === 'exited' || mainExit?.kind === 'killed')) {
    variables.set('EXIT_CODE', mainExit.kind)
    variables.set('EXIT_STATUS', String(mainExit.kind === 'exited' ? mainExit.status : mainExit.signal))
  }
  return variables
}
