/**
 * One machine's systemd in memory, for tests and simulations. As in real systemd, a start needs a reload, unit files
 * are parsed by systemd's rules, jobs have results, propagate along dependencies and are skipped by conditions, and
 * units keep running when the manager is closed. Paths below `/nonexistent` do not exist; all others do. Timers never
 * fire, and drop-ins are not read.
 */
import type { Clock } from '@cluster/prelude'
import { systemClock } from '@cluster/prelude/system'
import { anyMachine, atMostOneOfText, evaluateUnit, type UnitEvaluation } from '@cluster/unit-file'
import type { LoadableUnit, UnitExit, UnitManager, UnitRuntime } from '@cluster/unit-manager'
import {
  createChangeHub,
  createFencer,
  createJobQueue,
  describeCondition,
  hasEnded,
  logTailOf,
  nameTaken,
  noRelations,
  readDefinition,
  requireManageableName,
  SystemdError,
  serviceAlreadyActive,
  triggerNotLoaded,
  type UnitDefinition,
  type UnitGraph,
  unitTypeOf,
} from '@cluster/unit-manager'

/** The calls made on the fake, in order: `load a.service`, `reload`, `start a.service`, … */
export type FakeCall = string

export type FakeSystemd = {
  /** Opens a manager on this machine. Open another one to simulate a restart of the daemon. */
  readonly open: () => UnitManager
  /** The unit's current state, read without a manager. */
  readonly runtimeOf: (name: string) => UnitRuntime | undefined
  /** The text on disk; undefined when the unit is not loaded. */
  readonly textOf: (name: string) => string | undefined
  /** Names of the units that are active or activating, sorted. */
  readonly upNames: () => readonly string[]
  /** All calls so far, except `list` and `changes`. */
  readonly calls: () => readonly FakeCall[]
  /** The next start of the unit is accepted and then fails: state `failed`, result `exit-code`, status 1. */
  readonly failNextStart: (name: string) => void
  /** Starts of the unit stay `activating`, their job `running`, until `finishStart`; `crash` fails them. */
  readonly slowStart: (name: string) => void
  readonly finishStart: (name: string) => void
  /** The main process ends with a failure. `Restart=always` or `on-failure` brings up a new one, with a new invocation. */
  readonly crash: (name: string, exit?: UnitExit) => void
  /** The unit's main process exits with status 0. */
  readonly finish: (name: string) => void
  /** Starts the unit from outside the manager, as a timer, a socket connection or `systemctl start` would. */
  readonly activate: (name: string) => void
  /** Adds a line to the log of the unit's current or last invocation. */
  readonly say: (name: string, line: string) => void
  /** Every load, start and stop of the unit throws `systemd/refused`, until allowed again. */
  readonly refuse: (name: string) => void
  readonly allow: (name: string) => void
  /** Stops of the unit stay `deactivating` until `finishStop`; `unload` waits for it. */
  readonly slowStop: (name: string) => void
  readonly finishStop: (name: string) => void
  /** Stop jobs of the unit fail and leave it active, as for a mount that is in use, until `allow` is called. */
  readonly refuseStop: (name: string) => void
  /** Adds a running unit of this name that belongs to the machine and not to the cluster. */
  readonly addMachineUnit: (name: string, path: string) => void
  /** Disconnects D-Bus: every call throws `systemd/unavailable`. Units keep running. */
  readonly disconnect: () => void
  /** Reconnects D-Bus: `changes` yields every unit name. */
  readonly reconnect: () => void
  /** Reboots the machine: no unit runs, and none is loaded because `/run` is a tmpfs. */
  readonly reboot: () => void
}

type FakeUnit = {
  file: LoadableUnit
  /** The unit file as of the last reload; undefined before the first one. */
  read: ReadFile | undefined
  activeState: string
  subState: string
  result: string
  mainPid: number | undefined
  invocationId: string | undefined
  exit: UnitExit | undefined
  wasStopped: boolean
  unmetCondition: string | undefined
}

type ReadFile = {
  readonly hash: string
  readonly evaluation: UnitEvaluation
  /** Absent if the unit file fails to load. */
  readonly definition?: UnitDefinition | undefined
}

/** Creates a machine without units. Fencing deadlines are measured on `clock`. */
export function createFakeSystemd({ clock = systemClock }: { readonly clock?: Clock } = {}): FakeSystemd {
  const units = new Map<string, FakeUnit>()
  const machineUnits = new Map<string, string>()
  const hub = createChangeHub()
  const calls: FakeCall[] = []
  const said = new Map<string, string[]>()
  const failing = new Set<string>()
  const refusing = new Set<string>()
  const slowToStart = new Set<string>()
  const slowToStop = new Set<string>()
  const stuck = new Set<string>()
  const stopWaiters = new Set<() => void>()
  let graph: UnitGraph = new Map()
  let connected = true
  let invocations = 0

  const jobs = createJobQueue({
    graph: () => graph,
    activeStateOf: (name) => (machineUnits.has(name) ? 'active' : (units.get(name)?.activeState ?? 'inactive')),
    problemOf: (name) => (machineUnits.has(name) ? undefined : units.get(name)?.read?.evaluation.loadError),
    begin: (name, phase) => {
      const unit = units.get(name)
      if (unit === undefined) return void jobs.finish(name, 'failed')
      if (phase === 'start') launch(name, unit)
      else halt(name, unit)
    },
    onFinished: (name) => {
      hub.announce([name])
      wakeStopWaiters()
    },
  })

  const permits = createFencer({
    clock,
    hasEnded: (name) => hasEnded(requireUnit(name).activeState),
    stop: (name) => jobs.ask(name, 'stop'),
    kill: (name) => end(name, requireUnit(name), { kind: 'killed', signal: 9 }),
  })

  function change(name: string, unit: FakeUnit, to: Partial<FakeUnit>): void {
    const was = unit.activeState
    Object.assign(unit, to)
    hub.announce([name])
    if (unit.activeState !== was) {
      jobs.changed(name, { was, is: unit.activeState, hasFailed: unit.activeState === 'failed' })
    }
    wakeStopWaiters()
  }

  function wakeStopWaiters(): void {
    for (const wake of [...stopWaiters]) wake()
  }

  /**
   * Runs a start, from a job or from outside: checks the conditions and the triggered unit, then activates the unit.
   */
  function launch(name: string, unit: FakeUnit): void {
    const definition = unit.read?.definition
    if (definition === undefined) return void jobs.finish(name, 'invalid')
    if (!permits.admit(name)) return void jobs.finish(name, 'dependency')
    const unmet = [...definition.conditions, ...definition.asserts].find(
      ({ parameter, negate }) => parameter.startsWith('/nonexistent') !== negate,
    )
    change(name, unit, { unmetCondition: unmet === undefined ? undefined : describeCondition(unmet) })
    if (unmet !== undefined) return void jobs.finish(name, definition.asserts.includes(unmet) ? 'assert' : 'skipped')
    const refusal = triggerRefusal(name, unit.read?.evaluation)
    if (refusal !== undefined) return void jobs.finish(name, 'failed', refusal)
    invocations += 1
    const invocationId = invocations.toString(16).padStart(32, '0')
    said.delete(name)
    change(name, unit, { invocationId, exit: undefined, wasStopped: false, result: 'success' })
    const start = startOf(name, definition)
    if (failing.delete(name)) return void end(name, unit, { kind: 'exited', status: 1 })
    if (start.failure !== undefined) return void end(name, unit, start.failure)
    const mainPid = unitTypeOf(name) === 'service' ? 1000 + invocations : undefined
    if (slowToStart.has(name)) change(name, unit, { activeState: 'activating', subState: 'start', mainPid })
    else settle(name, unit, definition, mainPid)
  }

  /** Completes a start: the unit is active, or a oneshot has finished. */
  function settle(name: string, unit: FakeUnit, definition: UnitDefinition, mainPid: number | undefined): void {
    const { activeState, subState, hasProcess } = startOf(name, definition)
    if (hasProcess) return void change(name, unit, { activeState, subState, mainPid })
    const exit = mainPid === undefined ? undefined : ({ kind: 'exited', status: 0 } as const)
    // The job stays queued until it observes that the unit has started.
    change(name, unit, { activeState: 'activating', subState: 'start' })
    change(name, unit, { activeState, subState, exit, mainPid: undefined })
  }

  /** The reason why a timer, path or socket cannot start now, if there is one. */
  function triggerRefusal(name: string, evaluation: UnitEvaluation | undefined): string | undefined {
    const triggered = evaluation === undefined ? undefined : triggeredBy(name, evaluation)
    if (triggered === undefined || machineUnits.has(triggered)) return undefined
    const other = units.get(triggered)
    if (other?.read?.definition === undefined) return triggerNotLoaded(triggered)
    return unitTypeOf(name) === 'socket' && !hasEnded(other.activeState) ? serviceAlreadyActive(triggered) : undefined
  }

  /** @param failure how the main process ended, if that caused the failure */
  function end(name: string, unit: FakeUnit, failure: UnitExit | undefined): void {
    const before = unit.activeState
    if (hasEnded(before)) change(name, unit, { activeState: 'activating', subState: 'start' })
    const exit = failure ?? (unitTypeOf(name) === 'service' ? { kind: 'exited', status: 0 } : undefined)
    const result = failure === undefined ? 'success' : failure.kind === 'killed' ? 'signal' : 'exit-code'
    const states = failure === undefined ? { activeState: 'inactive', subState: 'dead' } : hasFailed
    change(name, unit, { ...states, result, exit, mainPid: undefined })
  }

  function halt(name: string, unit: FakeUnit): void {
    if (stuck.has(name)) return void jobs.finish(name, 'failed')
    unit.wasStopped = true
    if (slowToStop.has(name)) change(name, unit, { activeState: 'deactivating', subState: 'stop-sigterm' })
    else end(name, unit, undefined)
  }

  function askedOf(name: string, verb: string): void {
    requireConnection()
    requireManageableName(name)
    calls.push(`${verb} ${name}`)
    if (refusing.has(name) && verb !== 'unload') {
      throw new SystemdError('systemd/refused', `${verb} of ${name}: systemd refused: told to by the test`)
    }
  }

  function requireConnection(): void {
    if (!connected) throw new SystemdError('systemd/unavailable', 'there is no bus', { hint: 'reconnect the fake' })
  }

  function requireUnit(name: string): FakeUnit {
    const unit = units.get(name)
    if (unit === undefined) throw new SystemdError('systemd/refused', `Unit ${name} not found.`)
    return unit
  }

  function run(name: string, verb: 'start' | 'restart'): void {
    const unit = requireUnit(name)
    const path = machineUnits.get(name)
    if (path !== undefined) throw nameTaken(name, path)
    if (unit.read === undefined) {
      throw new SystemdError('systemd/refused', `${verb} of ${name}: systemd has not read the unit: reload first`)
    }
    jobs.ask(name, verb)
  }

  function stop(name: string): void {
    const definition = units.get(name)?.read?.evaluation
    if (definition === undefined || machineUnits.has(name)) return
    if (/^(?:yes|true|on|1)$/.test(definition.settings.get('Unit.RefuseManualStop')?.at(-1) ?? '')) {
      throw new SystemdError(
        'systemd/refused',
        `stop of ${name}: Operation refused, unit ${name} may be requested by dependency only (it is configured to refuse manual start/stop).`,
      )
    }
    jobs.ask(name, 'stop')
  }

  async function unload(name: string): Promise<void> {
    const unit = units.get(name)
    if (unit === undefined) return
    stop(name)
    if (!machineUnits.has(name)) {
      while (units.get(name) === unit && !hasEnded(unit.activeState)) {
        if (jobs.of(name) === undefined) {
          throw new SystemdError('systemd/refused', `${name} is still up: its stop failed`)
        }
        await new Promise<void>((resolve) => {
          const wake = (): void => {
            stopWaiters.delete(wake)
            resolve()
          }
          stopWaiters.add(wake)
        })
      }
    }
    if (units.get(name) !== unit) return
    units.delete(name)
    permits.define(name, undefined)
    said.delete(name)
    graph = graphOf()
    jobs.forget(name)
    hub.announce([name])
  }

  function reload(): void {
    for (const [name, unit] of units) {
      if (unit.read?.hash !== unit.file.hash || unit.read === undefined) unit.read = readFile(name, unit.file)
    }
    graph = graphOf()
    hub.announce(units.keys())
  }

  const graphOf = (): UnitGraph =>
    new Map([
      ...[...units].map(([name, { read }]) => [name, read?.definition?.relations ?? noRelations] as const),
      ...[...machineUnits.keys()].map((name) => [name, noRelations] as const),
    ])

  function runtimeOf(name: string, unit: FakeUnit): UnitRuntime {
    const takenBy = machineUnits.get(name)
    if (takenBy !== undefined) {
      const problem = nameTaken(name, takenBy).message
      return { loadState: 'error', activeState: 'inactive', subState: 'dead', hash: unit.file.hash, problem, takenBy }
    }
    const problem = unit.read?.evaluation.loadError ?? jobs.failureReasonOf(name)
    const job = jobs.lastRequested(name)
    return {
      loadState: unit.read?.evaluation.loadState ?? 'loaded',
      activeState: unit.activeState,
      subState: unit.subState,
      hash: unit.file.hash,
      ...(typesWithResult.has(unitTypeOf(name)) && { result: unit.result }),
      problem,
      mainPid: unit.mainPid,
      invocationId: unit.invocationId,
      job,
      exit: unit.exit,
      ...(unit.wasStopped && hasEnded(unit.activeState) && { wasStopped: true }),
      unmetCondition: unit.unmetCondition,
      atMostOne: permits.stateOf(name),
    }
  }

  function open(): UnitManager {
    const closed = new AbortController()
    const requireOpen = (): void => {
      if (closed.signal.aborted) throw new SystemdError('systemd/unavailable', 'this unit manager was closed')
    }
    return {
      list: async () => {
        requireOpen()
        requireConnection()
        return new Map([...units.keys()].sort().map((name) => [name, runtimeOf(name, requireUnit(name))]))
      },
      load: async (name, file) => {
        requireOpen()
        askedOf(name, 'load')
        const path = machineUnits.get(name)
        if (path !== undefined) throw nameTaken(name, path)
        const [, install = ''] = /^\s*\[Install\]([^[]*)/m.exec(file.text) ?? []
        if (install.includes('=') && !/^\s*(?:WantedBy|RequiredBy|Also|Alias)\s*=/m.test(install)) {
          throw new SystemdError('systemd/refused', `enabling ${name}: the unit carries no install information`)
        }
        const unit = units.get(name)
        if (unit !== undefined) unit.file = file
        else units.set(name, { file, read: undefined, ...neverRan })
        permits.define(name, atMostOneOfText(name, file.text))
        hub.announce([name])
      },
      unload: async (name) => {
        requireOpen()
        askedOf(name, 'unload')
        await unload(name)
      },
      reload: async () => {
        requireOpen()
        requireConnection()
        calls.push('reload')
        reload()
      },
      start: async (name) => {
        requireOpen()
        askedOf(name, 'start')
        run(name, 'start')
      },
      restart: async (name) => {
        requireOpen()
        askedOf(name, 'restart')
        run(name, 'restart')
      },
      stop: async (name) => {
        requireOpen()
        askedOf(name, 'stop')
        stop(name)
      },
      setFencingDeadline: async (name, permit) => {
        requireOpen()
        permits.setDeadline(name, permit)
      },
      lastLines: async (name, invocationId) => {
        requireOpen()
        const lines = units.get(name)?.invocationId === invocationId ? (said.get(name) ?? []) : []
        return logTailOf(lines.map((message) => ({ message })))
      },
      changes: (signal) => hub.listen(signal, closed.signal),
      [Symbol.asyncDispose]: async () => closed.abort(),
    }
  }

  return {
    open,
    runtimeOf: (name) => {
      const unit = units.get(name)
      return unit === undefined ? undefined : runtimeOf(name, unit)
    },
    textOf: (name) => units.get(name)?.file.text,
    upNames: () =>
      [...units]
        .filter(([, unit]) => !hasEnded(unit.activeState))
        .map(([name]) => name)
        .sort(),
    calls: () => [...calls],
    failNextStart: (name) => void failing.add(name),
    slowStart: (name) => void slowToStart.add(name),
    finishStart: (name) => {
      slowToStart.delete(name)
      const unit = units.get(name)
      const definition = unit?.read?.definition
      if (unit?.activeState === 'activating' && definition !== undefined) settle(name, unit, definition, unit.mainPid)
    },
    crash: (name, exit = { kind: 'exited', status: 1 }) => {
      const unit = requireUnit(name)
      if (hasEnded(unit.activeState)) return
      end(name, unit, exit)
      const definition = unit.read?.definition
      const restart = definition?.kind === 'service' ? definition.service.rules.restart : 'no'
      if (/^(?:always|on-failure|on-abnormal)$/.test(restart)) launch(name, unit)
    },
    finish: (name) => end(name, requireUnit(name), undefined),
    activate: (name) => {
      requireUnit(name)
      jobs.pull(name)
    },
    say: (name, line) => void said.set(name, [...(said.get(name) ?? []), line]),
    refuse: (name) => void refusing.add(name),
    allow: (name) => {
      refusing.delete(name)
      stuck.delete(name)
    },
    slowStop: (name) => void slowToStop.add(name),
    finishStop: (name) => {
      slowToStop.delete(name)
      const unit = units.get(name)
      if (unit?.activeState === 'deactivating') end(name, unit, undefined)
    },
    refuseStop: (name) => void stuck.add(name),
    addMachineUnit: (name, path) => {
      machineUnits.set(name, path)
      graph = graphOf()
      hub.announce([name])
    },
    disconnect: () => {
      connected = false
    },
    reconnect: () => {
      connected = true
      hub.announce(units.keys())
    },
    reboot: () => {
      const names = [...units.keys()]
      for (const name of names) permits.define(name, undefined)
      units.clear()
      said.clear()
      graph = graphOf()
      for (const name of names) jobs.forget(name)
      wakeStopWaiters()
      hub.announce(names)
    },
  }
}

const hasFailed = { activeState: 'failed', subState: 'failed' } as const

const neverRan = {
  activeState: 'inactive',
  subState: 'dead',
  result: 'success',
  mainPid: undefined,
  invocationId: undefined,
  exit: undefined,
  wasStopped: false,
  unmetCondition: undefined,
} as const

const typesWithResult: ReadonlySet<string> = new Set(['service', 'socket', 'timer', 'path', 'mount', 'automount'])

const readFile = (name: string, { text, hash }: LoadableUnit): ReadFile => {
  const evaluation = evaluateUnit(text, { unitName: name })
  return evaluation.loadState === 'loaded'
    ? { hash, evaluation, definition: readDefinition(evaluation, text, anyMachine) }
    : { hash, evaluation }
}

/** The unit that a timer, path or socket triggers; none for a socket with `Accept=yes`. */
function triggeredBy(name: string, { settings }: UnitEvaluation): string | undefined {
  const type = unitTypeOf(name)
  const setting = new Map([
    ['timer', 'Timer.Unit'],
    ['path', 'Path.Unit'],
    ['socket', 'Socket.Service'],
  ]).get(type)
  if (setting === undefined || /^(?:yes|true|on|1)$/.test(settings.get('Socket.Accept')?.at(-1) ?? '')) return undefined
  return settings.get(setting)?.at(-1) ?? `${name.slice(0, -type.length)}service`
}

type Start = {
  readonly activeState: string
  readonly subState: string
  readonly hasProcess: boolean
  /** The exit of the main process when the start fails. */
  readonly failure?: UnitExit | undefined
}

const ended = { activeState: 'inactive', subState: 'dead', hasProcess: false } as const

function startOf(name: string, definition: UnitDefinition): Start {
  if (definition.kind === 'service') {
    const { rules, commands } = definition.service
    const [command] = commands.ExecStart
    if (command?.path.startsWith('/nonexistent/')) return { ...ended, failure: { kind: 'exited', status: 203 } }
    if (rules.type !== 'oneshot') return { activeState: 'active', subState: 'running', hasProcess: true }
    if (/^(?:\/usr)?\/bin\/false$/.test(command?.path ?? ''))
      return { ...ended, failure: { kind: 'exited', status: 1 } }
    return rules.remainAfterExit ? { activeState: 'active', subState: 'exited', hasProcess: false } : ended
  }
  return { activeState: 'active', subState: subStates.get(unitTypeOf(name)) ?? 'active', hasProcess: false }
}

/** The sub-state of an active unit, for unit types without a process. */
const subStates: ReadonlyMap<string, string> = new Map([
  ['socket', 'listening'],
  ['timer', 'waiting'],
  ['path', 'waiting'],
  ['automount', 'waiting'],
  ['mount', 'mounted'],
])
