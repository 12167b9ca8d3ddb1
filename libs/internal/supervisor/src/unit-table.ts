/**
 * The supervisor's units in memory, connected to the job queue: jobs start and stop units, and the state changes of
 * units complete jobs and trigger other units.
 */

import { execFile } from 'node:child_process'
import type { Logger, Random } from '@cluster/prelude'
import { systemClock, tryOrUndefined } from '@cluster/prelude'
import type { Environment } from '@cluster/unit-file/internal'
import {
  type ActiveStateChange,
  createFencer,
  createJobQueue,
  type Fencer,
  hasEnded,
  type JobQueue,
  triggerNotLoadedMessage,
  trustedClient,
  type UnitDefinition,
  type UnitGraph,
  type UnitRuntimeState,
  unitTypeOf,
} from '@cluster/unit-manager'
import { unitRefusedError } from './check-load.ts'
import { unmetCondition } from './conditions.ts'
import type { UnitLoadResult } from './read-units.ts'
import { initialSavedState, writeSavedState } from './saved-state.ts'
import { createServiceController, type ServiceController } from './service-controller.ts'
import { createTargetController } from './target-controller.ts'
import { createTimerController, type TimerController } from './timer-controller.ts'
import { msSinceBoot, type UnitController, type UnitControllerDeps } from './unit-controller.ts'
import { buildUnitGraph } from './unit-graph.ts'
import { createUnitLog, type UnitLog } from './unit-log.ts'

export type SupervisedUnit = {
  readonly name: string
  /** The hash of the unit file on disk, which may be newer than the version loaded at the last daemon-reload. */
  fileHash?: string | undefined
  fileProblem?: string | undefined
  /** The unit file as parsed at the last daemon-reload; undefined before the first one. */
  read?: UnitLoadResult
  readHash?: string | undefined
  /** The ports and the health check as of the last daemon-reload. */
  serving?: Pick<UnitRuntimeState, 'ports' | 'healthCheck'> | undefined
  /** The condition or assertion that prevented the last start. */
  unmetCondition?: string | undefined
  leftInactiveMs?: number | undefined
  enteredInactiveMs?: number | undefined
  readonly log: UnitLog
  readonly run: UnitController | ServiceController | TimerController
}

type Units = ReadonlyMap<string, SupervisedUnit>

export type UnitTable = {
  readonly units: Map<string, SupervisedUnit>
  readonly jobs: JobQueue
  readonly fencer: Fencer
  /** Returns the unit of that name, adding it if it is new. */
  readonly unitOf: (name: string) => SupervisedUnit
  readonly activeStateOf: (name: string) => string
  /** Rebuilds the dependency graph after units were read or removed. */
  readonly updateGraph: () => void
}

export type UnitTableOptions = {
  readonly directory: string
  readonly log: Logger
  readonly random: Random
  readonly baseEnvironment: () => Environment
  /** Called with the names of units that have changed. */
  readonly announce: (names: readonly string[]) => void
}

export function createUnitTable(options: UnitTableOptions): UnitTable {
  const { directory, log, random, announce } = options
  const startupMs = msSinceBoot()
  const units = new Map<string, SupervisedUnit>()
  let graph: UnitGraph = new Map()
  const jobs = createJobQueue({
    graph: () => graph,
    activeStateOf,
    problemOf: (name) => problemOf(units, name),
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
  const fencer = createUnitFencer({ jobs, unitOf, activeStateOf })

  function unitOf(name: string): SupervisedUnit {
    const known = units.get(name)
    if (known !== undefined) return known
    const unitLog = createUnitLog(directory, name, () => unit.run.details().invocationId, log)
    const context: UnitControllerDeps = {
      name,
      log: unitLog,
      onChange: (change, isWholeRun) => changed(unit, change, isWholeRun),
      onDetail: () => {
        saveState(unit, options)
        announce([name])
      },
    }
    const unit: SupervisedUnit = { name, log: unitLog, run: createRun(context) }
    units.set(name, unit)
    return unit
  }

  function createRun(context: UnitControllerDeps): SupervisedUnit['run'] {
    const { name } = context
    switch (unitTypeOf(name)) {
      case 'service':
        return createServiceController({
          ...options,
          ...context,
          onRestart: () => jobs.autoRestart(name),
          managerLog: log,
        })
      case 'timer':
        return createTimerController({
          ...context,
          startupMs,
          random,
          timestampsOf: (unit) => units.get(unit) ?? {},
          isIdle: (unit) => hasEnded(activeStateOf(unit)) && jobs.of(unit) === undefined,
          startUnit: (unit) => pull(unit, name),
        })
      default:
        return createTargetController(context)
    }
  }

  const definitionOf = (name: string): UnitDefinition | undefined => units.get(name)?.read?.definition

  function activeStateOf(name: string): string {
    return units.get(name)?.run.states().activeState ?? 'inactive'
  }

  /** Handles a state change: triggers `OnFailure=`, `OnSuccess=` and timers, notifies managers, and completes jobs. */
  function changed(unit: SupervisedUnit, change: ActiveStateChange, isWholeRun = false): void {
    const { name } = unit
    const { was, is, hasFailed } = change
    if (isWholeRun || (hasEnded(was) && !hasEnded(is))) unit.leftInactiveMs = msSinceBoot()
    if (isWholeRun || (!hasEnded(was) && hasEnded(is))) unit.enteredInactiveMs = msSinceBoot()
    saveState(unit, options)
    if (hasEnded(is) && !hasEnded(was)) {
      const definition = definitionOf(name)
      const triggered = (hasFailed ? definition?.onFailure : definition?.onSuccess) ?? []
      // Start the triggered units (`OnFailure=`, `OnSuccess=`). Errors are ignored here because `pull` has logged them.
      for (const next of triggered) tryOrUndefined(() => pull(next, name))
      for (const { run } of units.values()) if ('unitEnded' in run) run.unitEnded(name)
    }
    announce([name])
    jobs.changed(name, change)
  }

  /** Executes a start job. */
  function start(unit: SupervisedUnit): void {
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
      return void jobs.finish(name, 'failed', triggerNotLoadedMessage(trigger))
    }
    const job = jobs.of(name)
    // The unit may be stopped or unloaded while the start is being prepared.
    unit.run.start(() => jobs.of(name) === job && units.get(name) === unit)
  }

  /** Enqueues a start that the unit `because` triggered, as a timer or through `OnFailure=` or `OnSuccess=`. */
  function pull(name: string, because: string): void {
    try {
      requireStartable(units, name)
      jobs.pull(name)
    } catch (error) {
      log.warn('unit that another one starts was refused', { unit: name, because, error })
      throw error
    }
  }

  function updateGraph(): void {
    graph = buildUnitGraph(new Map([...units].map(([name, { read }]) => [name, read?.definition])))
  }

  return { units, jobs, fencer, unitOf, activeStateOf, updateGraph }
}

const createUnitFencer = ({ jobs, unitOf, activeStateOf }: Pick<UnitTable, 'jobs' | 'unitOf' | 'activeStateOf'>) =>
  createFencer({
    clock: { monotonicMs: msSinceBoot, sleep: systemClock.sleep },
    hasEnded: (name) => hasEnded(activeStateOf(name)),
    stop: (name) => {
      unitOf(name).log.say('Stopping: it has AtMostOne=true, and its permit to run here has ended.', 4)
      const { run } = unitOf(name)
      if ('cancelDrain' in run) run.cancelDrain()
      jobs.ask(name, 'stop')
    },
    kill: (name, { containers }) => {
      const { run, read } = unitOf(name)
      // Stop the fenced unit directly, because its queued stop job may still be waiting for other units.
      run.stop()
      if ('killAll' in run) run.killAll()
      const service = read?.definition && 'service' in read.definition ? read.definition.service : undefined
      const isConfined = (): boolean => service === undefined || service.user !== undefined
      for (const one of containers) execFile(trustedClient(one.client, isConfined), ['kill', one.name], () => undefined)
    },
  })

function problemOf(units: Units, name: string): string | undefined {
  const read = units.get(name)?.read
  if (read === undefined) return `Unit ${name} was not read yet.`
  return read.definition === undefined ? read.problem : undefined
}

export function requireStartable(units: Units, name: string): SupervisedUnit {
  const unit = units.get(name)
  if (unit === undefined) throw unitRefusedError(`Unit ${name} not found.`, 'load the unit first')
  if (unit.read === undefined) throw unitRefusedError(`start of ${name}: its file was not read yet`, 'reload first')
  return unit
}

function saveState(
  { name, run, leftInactiveMs, enteredInactiveMs }: SupervisedUnit,
  { directory, log }: UnitTableOptions,
): void {
  try {
    writeSavedState(directory, name, { ...initialSavedState, ...run.savedState(), leftInactiveMs, enteredInactiveMs })
  } catch (error) {
    // Only log the failed write: the state file matters only if this supervisor is killed.
    log.error('state of a unit cannot be written', { unit: name, error })
  }
}

export function getUnitRuntimeState(
  { name, run, read, readHash, fileHash, fileProblem, unmetCondition: unmet, serving }: SupervisedUnit,
  { jobs, fencer }: UnitTable,
): UnitRuntimeState {
  return {
    loadState: read?.loadState ?? 'loaded',
    ...run.states(),
    ...run.details(),
    ...serving,
    hash: readHash ?? fileHash,
    problem: (read?.definition === undefined ? read?.problem : undefined) ?? fileProblem ?? jobs.failureReasonOf(name),
    job: jobs.lastRequested(name),
    ignoredKeys: read?.definition !== undefined && read.ignoredKeys.length > 0 ? read.ignoredKeys : undefined,
    unmetCondition: unmet,
    atMostOne: fencer.stateOf(name),
  }
}
