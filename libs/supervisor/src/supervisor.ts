/**
 * All units of one directory. It lives in the supervisor process, so units keep running while the program that loaded
 * them is away. The job queue decides which units start, stop and wait for others; a run (`service-run`, `timer-run`,
 * `plain-run`) does the work for one unit. This file connects them.
 */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { ensureDirectory } from '@cluster/fs'
import type { Logger, Random } from '@cluster/prelude'
import { systemClock } from '@cluster/prelude/system'
import { atMostOneOfText } from '@cluster/unit-file'
import {
  createFencer,
  createJobQueue,
  type FencingDeadline,
  hasEnded,
  type JobKind,
  type LoadableUnit,
  openUnitDirectory,
  requireManageableName,
  type StateChange,
  SystemdError,
  triggerNotLoaded,
  type UnitDefinition,
  type UnitGraph,
  type UnitRuntime,
  unitTypeOf,
} from '@cluster/unit-manager'
import { readBaseEnvironment } from './base-environment.ts'
import { checkLoad, refused } from './check-load.ts'
import { unmetCondition } from './conditions.ts'
import { readSpecifiers } from './host-specifiers.ts'
import { createPlainRun } from './plain-run.ts'
import { tidyJournals } from './process-journal.ts'
import { type ReadUnit, readUnits } from './read-units.ts'
import { createServiceRun, type ServiceRun } from './service-run.ts'
import { createTimerRun, type TimerRun } from './timer-run.ts'
import { graphOf } from './unit-graph.ts'
import { createUnitLog, type UnitLog } from './unit-log.ts'
import { emptyMemory, forgetOtherEpoch, forgetUnit, readMemory, writeMemory } from './unit-memory.ts'
import { bootMs, type RunContext, type UnitRun } from './unit-run.ts'
import { createWaitingRoom } from './waiting-room.ts'
import type { SupervisorSettings } from './wire.ts'

export type SupervisorOptions = {
  readonly directory: string
  readonly settings: SupervisorSettings
  readonly log: Logger
  readonly random: Random
  /** Names of units that have changed. */
  readonly onChange: (names: readonly string[]) => void
}

export type Supervisor = {
  readonly list: () => ReadonlyMap<string, UnitRuntime>
  /** Returns a warning for each option that is accepted but has no effect. */
  readonly load: (name: string, unit: LoadableUnit) => Promise<readonly string[]>
  readonly unload: (name: string, timeoutMs: number) => Promise<void>
  readonly reload: () => Promise<void>
  /** Queues a job; `list` says how it ended. */
  readonly ask: (name: string, kind: JobKind) => void
  /** The times of the deadline are on the `bootMs` clock. */
  readonly setFencingDeadline: (name: string, deadline: FencingDeadline) => void
  /** Runs `ExecReload=`. */
  readonly reloadUnit: (name: string) => void
  /** Changes the values of specifiers from the next reload on, and the environment of processes from their next start on. */
  readonly configure: (settings: SupervisorSettings) => void
  /** Stops all units and waits for them, at most `timeoutMs`. */
  readonly stopAll: (timeoutMs: number) => Promise<void>
  /** Releases timers and files. Processes keep running and the saved state remains. */
  readonly close: () => void
}

type Unit = {
  readonly name: string
  /** The hash of the file on disk, which may be newer than `read`. */
  fileHash: string | undefined
  fileProblem: string | undefined
  /** The result of the last reload; undefined before the first one. */
  read: ReadUnit | undefined
  readHash: string | undefined
  /** The condition or assertion that prevented the last start. */
  unmetCondition: string | undefined
  leftInactiveMs: number | undefined
  enteredInactiveMs: number | undefined
  readonly log: UnitLog
  readonly run: UnitRun | ServiceRun | TimerRun
}

/**
 * Loads the directory's units and adopts the processes of an earlier supervisor.
 *
 * @throws SystemdError `systemd/directory`
 */
export async function createSupervisor(options: SupervisorOptions): Promise<Supervisor> {
  const { directory, log, random } = options
  let settings = options.settings
  let baseEnvironment = readBaseEnvironment(settings)
  const startupMs = bootMs()
  const units = new Map<string, Unit>()
  let graph: UnitGraph = new Map()
  const waitingRoom = createWaitingRoom()
  const jobs = createJobQueue({
    graph: () => graph,
    activeStateOf,
    problemOf,
    begin: (name, phase) => {
      const unit = units.get(name)
      if (unit === undefined) return void jobs.finish(name, 'failed')
      if (phase === 'stop') unit.run.stop()
      else start(unit)
    },
    onFinished: (name, _result, why) => {
      if (why !== undefined) units.get(name)?.log.say(why, 4)
      announce([name])
    },
  })
  const fencer = createFencer({
    clock: { monotonicMs: bootMs, sleep: systemClock.sleep },
    hasEnded: (name) => hasEnded(activeStateOf(name)),
    stop: (name) => {
      unitOf(name).log.say('Stopping: it has AtMostOne=true, and its permit to run here has ended.', 4)
      jobs.ask(name, 'stop')
    },
    kill: (name, { containers }) => {
      const { run } = unitOf(name)
      // Stop it directly, because its stop job may still be waiting for other units.
      run.stop()
      if ('killAll' in run) run.killAll()
      for (const container of containers) execFile(container.client, ['kill', container.name], () => undefined)
    },
  })
  forgetOtherEpoch(directory)
  // Unit files may contain secrets, and only the supervisor needs to read them.
  ensureDirectory(join(directory, 'units'), 0o700)
  const files = await openUnitDirectory(join(directory, 'units'), log)

  function unitOf(name: string): Unit {
    const known = units.get(name)
    if (known !== undefined) return known
    const unitLog = createUnitLog(directory, name, () => unit.run.details().invocationId, log)
    const context: RunContext = {
      name,
      log: unitLog,
      onChange: (change, isWholeRun) => changed(unit, change, isWholeRun),
      onDetail: () => {
        remember(unit)
        announce([name])
      },
    }
    const unit: Unit = {
      name,
      fileHash: undefined,
      fileProblem: undefined,
      read: undefined,
      readHash: undefined,
      unmetCondition: undefined,
      leftInactiveMs: undefined,
      enteredInactiveMs: undefined,
      log: unitLog,
      run: createRun(context),
    }
    units.set(name, unit)
    return unit
  }

  function createRun(context: RunContext): Unit['run'] {
    const { name } = context
    switch (unitTypeOf(name)) {
      case 'service':
        return createServiceRun({
          ...context,
          directory,
          baseEnvironment: () => baseEnvironment,
          onRestart: () => jobs.autoRestart(name),
          managerLog: log,
        })
      case 'timer':
        return createTimerRun({
          ...context,
          startupMs,
          random,
          momentsOf: (unit) => units.get(unit) ?? {},
          isIdle: (unit) => hasEnded(activeStateOf(unit)) && jobs.of(unit) === undefined,
          startUnit: (unit) => pull(unit, name),
        })
      default:
        return createPlainRun(context)
    }
  }

  const definitionOf = (name: string): UnitDefinition | undefined => units.get(name)?.read?.definition

  function activeStateOf(name: string): string {
    return units.get(name)?.run.states().activeState ?? 'inactive'
  }

  function problemOf(name: string): string | undefined {
    const read = units.get(name)?.read
    if (read === undefined) return `Unit ${name} was not read yet.`
    return read.definition === undefined ? read.problem : undefined
  }

  function runtimeOf({ name, run, read, readHash, fileHash, fileProblem, unmetCondition: unmet }: Unit): UnitRuntime {
    return {
      loadState: read?.loadState ?? 'loaded',
      ...run.states(),
      ...run.details(),
      hash: readHash ?? fileHash,
      problem:
        (read?.definition === undefined ? read?.problem : undefined) ?? fileProblem ?? jobs.failureReasonOf(name),
      job: jobs.lastRequested(name),
      unmetCondition: unmet,
      atMostOne: fencer.stateOf(name),
    }
  }

  function remember({ name, run, leftInactiveMs, enteredInactiveMs }: Unit): void {
    try {
      writeMemory(directory, name, { ...emptyMemory, ...run.memory(), leftInactiveMs, enteredInactiveMs })
    } catch (error) {
      // The unit keeps running. The state file matters only if this supervisor is killed.
      log.error('state of a unit cannot be written', { unit: name, error })
    }
  }

  function announce(names: readonly string[]): void {
    options.onChange(names)
    waitingRoom.wake()
  }

  /**
   * Handles a state change: triggers `OnFailure=`, `OnSuccess=` and timers, notifies the managers, and completes jobs.
   */
  function changed(unit: Unit, change: StateChange, isWholeRun = false): void {
    const { name } = unit
    const { was, is, hasFailed } = change
    if (isWholeRun || (hasEnded(was) && !hasEnded(is))) unit.leftInactiveMs = bootMs()
    if (isWholeRun || (!hasEnded(was) && hasEnded(is))) unit.enteredInactiveMs = bootMs()
    remember(unit)
    if (hasEnded(is) && !hasEnded(was)) {
      const definition = definitionOf(name)
      for (const next of (hasFailed ? definition?.onFailure : definition?.onSuccess) ?? []) pullQuietly(next, name)
      for (const { run } of units.values()) if ('unitEnded' in run) run.unitEnded(name)
    }
    announce([name])
    jobs.changed(name, change)
  }

  /** Executes a start job. */
  function start(unit: Unit): void {
    const { name } = unit
    const definition = unit.read?.definition
    if (definition === undefined) return void jobs.finish(name, 'invalid')
    if (!fencer.admit(name)) return void jobs.finish(name, 'dependency')
    const unmet = unmetCondition(definition.conditions)
    const broken = unmetCondition(definition.asserts)
    unit.unmetCondition = unmet ?? broken
    if (unit.unmetCondition !== undefined) {
      unit.log.say(unmet === undefined ? `Assertion failed: ${broken}.` : `Skipped: ${unmet} is not met.`, 5)
      return void jobs.finish(name, unmet === undefined ? 'assert' : 'skipped')
    }
    const trigger = definition.kind === 'timer' ? definition.timer.unit : undefined
    if (trigger !== undefined && definitionOf(trigger) === undefined) {
      return void jobs.finish(name, 'failed', triggerNotLoaded(trigger))
    }
    const job = jobs.of(name)
    // The unit may be stopped or unloaded while the start is being prepared.
    unit.run.start(() => jobs.of(name) === job && units.get(name) === unit)
  }

  function requireStartable(name: string): Unit {
    const unit = units.get(name)
    if (unit === undefined) throw refused(`Unit ${name} not found.`, 'load the unit first')
    if (unit.read === undefined) throw refused(`start of ${name}: its file was not read yet`, 'reload first')
    return unit
  }

  /** Enqueues a start that another unit triggered. */
  function pull(name: string, because: string): void {
    try {
      requireStartable(name)
      jobs.pull(name)
    } catch (error) {
      log.warn('unit that another one starts was refused', { unit: name, because, error })
      throw error
    }
  }

  function pullQuietly(name: string, because: string): void {
    try {
      pull(name, because)
    } catch {
      // `pull` has logged the error, and no caller waits for this start.
    }
  }

  async function load(name: string, file: LoadableUnit): Promise<readonly string[]> {
    requireManageableName(name)
    const warnings = checkLoad(name, file, readSpecifiers(settings, directory))
    await files.write(name, file.text)
    const unit = unitOf(name)
    unit.fileHash = file.hash
    unit.fileProblem = undefined
    fencer.define(name, atMostOneOfText(name, file.text))
    announce([name])
    return warnings
  }

  async function unload(name: string, timeoutMs: number): Promise<void> {
    requireManageableName(name)
    const unit = units.get(name)
    if (unit === undefined) return
    jobs.ask(name, 'stop')
    const isOver = (): boolean => hasEnded(unit.run.states().activeState) && jobs.of(name) === undefined
    if (!(await waitingRoom.until(isOver, timeoutMs))) {
      throw new SystemdError('systemd/timeout', `${name} is still stopping after ${timeoutMs} ms`, {
        hint: 'its file stays, so that the stop can finish; unload it again later',
      })
    }
    if (units.get(name) !== unit) return
    await files.remove(name)
    forget(unit)
    graph = graphNow()
    jobs.forget(name)
    try {
      tidyJournals(directory, (other) => units.has(other))
    } catch (error) {
      log.debug('old logs cannot be tidied away', { error })
    }
    announce([name])
  }

  async function reload(): Promise<void> {
    const found = await files.list()
    for (const { name, hash, problem, atMostOne } of found) {
      const unit = unitOf(name)
      unit.fileHash = hash
      unit.fileProblem = problem
      if (problem === undefined) fencer.define(name, atMostOne)
    }
    const names = found.map(({ name }) => name)
    const read = readUnits(files.path, names, readSpecifiers(settings, directory))
    for (const unit of [...units.values()]) {
      const fresh = read.get(unit.name)
      if (fresh !== undefined) {
        unit.read = fresh
        unit.readHash = unit.fileHash
        if (fresh.definition !== undefined) unit.run.define(fresh.definition)
      } else if (hasEnded(activeStateOf(unit.name))) {
        // The file was deleted externally. A unit that is still running keeps its old definition.
        forget(unit)
      }
    }
    graph = graphNow()
    announce([...units.keys()])
  }

  const graphNow = (): UnitGraph => graphOf(new Map([...units].map(([name, { read }]) => [name, read?.definition])))

  function close({ name, run, log: unitLog }: Unit): void {
    fencer.define(name, undefined)
    run.close()
    unitLog.close()
  }

  function forget(unit: Unit): void {
    close(unit)
    units.delete(unit.name)
    forgetUnit(directory, unit.name)
  }

  async function adopt(): Promise<void> {
    await reload()
    for (const unit of units.values()) {
      const memory = readMemory(directory, unit.name)
      if (memory === undefined) continue
      unit.leftInactiveMs = memory.leftInactiveMs
      unit.enteredInactiveMs = memory.enteredInactiveMs
      await unit.run.adopt(memory)
      // The fencing deadline was lost with the previous supervisor and may have passed.
      fencer.setDeadline(unit.name, { stopAtMs: 0, killAtMs: 0 })
    }
    for (const { run } of units.values()) if ('resume' in run) run.resume()
  }

  await adopt()
  return {
    list: () => new Map([...units.values()].map((unit) => [unit.name, runtimeOf(unit)])),
    load,
    unload,
    reload,
    ask: (name, kind) => {
      requireManageableName(name)
      if (kind !== 'stop') {
        const { run } = requireStartable(name)
        if ('resetFailed' in run) run.resetFailed()
      }
      if (units.has(name)) jobs.ask(name, kind)
    },
    setFencingDeadline: fencer.setDeadline,
    reloadUnit: (name) => {
      requireManageableName(name)
      const { read, run } = requireStartable(name)
      const definition = read?.definition
      if (definition?.kind !== 'service' || definition.service.commands.ExecReload.length === 0) {
        throw refused(`reload of ${name}: it has no ExecReload=`, 'give it one, or stop and start it')
      }
      if (!/^(?:running|exited|reload)$/.test(run.states().subState)) {
        throw refused(`reload of ${name}: it does not run`, 'start it first')
      }
      if ('reload' in run) run.reload()
    },
    configure: (next) => {
      settings = next
      baseEnvironment = readBaseEnvironment(next)
    },
    async stopAll(timeoutMs) {
      for (const name of units.keys()) jobs.ask(name, 'stop')
      await waitingRoom.until(() => [...units.keys()].every((name) => hasEnded(activeStateOf(name))), timeoutMs)
    },
    close: () => {
      for (const unit of units.values()) close(unit)
    },
  }
}
