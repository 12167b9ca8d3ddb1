/** Log lines and metrics of the service: one function per event. */
import { createStoreLog, type StoreLog } from '@cluster/kv'
import {
  type Clock,
  createLogLimiter,
  describeError,
  isClusterError,
  type LogFields,
  type Logger,
  type Meter,
} from '@cluster/prelude'
import type { ClusterTask, MachineTask } from '@cluster/scheduler'
import { migrationEngineVersion } from './registry/codec.ts'

export type FleetEvents = {
  readonly registered: (fields: { readonly machine: string; readonly how: 'new' | 'resumed' | 'again' }) => void
  readonly registrationRefused: (fields: { readonly machine: string; readonly reason: string }) => void
  readonly store: Pick<StoreLog, 'outageStarted' | 'outageEnded'>
  readonly heartbeatFailed: (error: unknown) => void
  readonly storeLostData: (fields: {
    readonly revision: number
    readonly before: number
    /** Names of the units that run here and that the store has lost. */
    readonly units: string
  }) => void
  readonly leads: (fields: { readonly machine: string }) => void
  readonly leadsNoMore: (fields: { readonly machine: string }) => void
  readonly engineVersionTooNew: (fields: { readonly found: number; readonly ours: number }) => void
  readonly engineRound: (fields: { readonly seconds: number; readonly tasks: number }) => void
  readonly engineFailed: (error: unknown) => void
  readonly machineAway: (fields: { readonly machine: string; readonly units: number }) => void
  /** The brake holds units back. Always updates the gauge, and logs only if `isNews`. */
  readonly brakeHolds: (
    fields: { readonly text: string; readonly machines: readonly string[]; readonly units: number },
    isNews: boolean,
  ) => void
  readonly brakeEnds: (fields: { readonly how: string }) => void
  readonly engineTask: (task: ClusterTask) => void
  readonly engineTaskConflicted: (task: ClusterTask) => void
  readonly agentTask: (task: MachineTask) => void
  readonly agentTaskFailed: (task: MachineTask, error: unknown, retryInMs: number) => void
  readonly unitKeptOff: (fields: { readonly unit: string; readonly rule: string }) => void
  readonly agentFailed: (error: unknown) => void
  readonly publishFailed: (error: unknown, fields: { readonly unit: string }) => void
  readonly claimFailed: (error: unknown, fields: { readonly unit: string }) => void
  readonly permitEnded: (fields: { readonly unit: string }) => void
  readonly textRemoved: (fields: { readonly hash: string }) => void
  readonly leftoversRemoved: (fields: { readonly unit: string }) => void
  readonly apiFailed: (error: unknown, fields: { readonly method: string; readonly path: string }) => void
}

/** Log lines of one kind per ten minutes; further ones are only counted. */
const unitLinesMax = 20

const errorFields = (error: unknown) => ({
  error: describeError(error).join(': ').replaceAll('.: ', ': '),
  ...(isClusterError(error) ? { code: error.code } : {}),
})

/**
 * Creates the logging and metrics functions. Metric names of fleet 1.0 are kept for existing dashboards; new ones end
 * in their unit.
 */
export function createEvents(log: Logger, meter: Meter, clock: Clock): FleetEvents {
  const leaderStart = meter.gauge('fleet_engine_leader_start_time', 'When this machine became leader, 0 if it is not')
  const tasks = meter.counter('fleet_engine_task_count_total', 'Tasks of the engine', ['type'])
  const taskFailures = meter.counter('fleet_engine_task_failure_count_total', 'Tasks that bounced', ['type'])
  const rounds = meter.counter('fleet_engine_reconcile_count_total', 'Rounds of the engine')
  const roundSeconds = meter.histogram('fleet_engine_reconcile_duration_second', 'Duration of a round of the engine')
  const roundFailures = meter.counter('fleet_engine_reconcile_failure_count_total', 'Failures by kind', ['type'])
  const brakeUnits = meter.gauge('fleet_engine_brake_held_units', 'Units that the brake keeps from moving')
  const agentTasks = meter.counter('fleet_agent_task_count_total', 'Tasks of the agent', ['type'])
  const agentFailures = meter.counter('fleet_agent_task_failure_count_total', 'Tasks that failed', ['type'])
  const beats = meter.counter('fleet_beat_failure_count_total', 'Heartbeats that failed')

  /**
   * Rate-limits per-unit log lines, because thousands of units may fail at once. Each unit's state has its own reason.
   */
  const tally = createLogLimiter(clock)
  const tell = (kind: string, say: (fields: LogFields) => void, fields: LogFields): void => {
    tally.add(kind, say, fields, unitLinesMax)
    tally.flush()
  }

  const store = createStoreLog(log, clock, 'units keep running')

  /** The last failure of each unit, so that a retry that fails in the same way is not logged again. */
  const failures = new Map<string, string>()

  return {
    registered(fields) {
      if (fields.how !== 'again') return log.info('machine registered', fields)
      log.warn('the store had lost this machine; registered again', {
        ...fields,
        hint: 'if the store was well and nobody removed the key, this machine stood still: look at its load',
      })
    },
    registrationRefused: (fields) => log.error('machine not registered', fields),
    store,
    heartbeatFailed(error) {
      beats.add()
      if (!store.failed(error)) log.warn('heartbeat failed', errorFields(error))
    },
    claimFailed(error, fields) {
      if (store.failed(error)) return
      tell('claim', (all) => log.warn('the claim on a unit with AtMostOne=true cannot be renewed', all), {
        ...fields,
        ...errorFields(error),
      })
    },
    permitEnded: (fields) => log.warn('a unit with AtMostOne=true may not run here until its claim is renewed', fields),
    storeLostData(fields) {
      log.error('the store has lost data: units that run here and that it does not know are kept', {
        ...fields,
        hint: 'start them again with fleetctl, which may move them to other machines; to end one, submit and destroy it',
      })
    },
    leads(fields) {
      leaderStart.set(Math.floor(clock.nowMs() / 1000))
      log.info('engine leads', fields)
    },
    leadsNoMore(fields) {
      leaderStart.set(0)
      brakeUnits.set(0)
      log.info('engine leads no more', fields)
    },
    engineVersionTooNew: (fields) =>
      fields.found === migrationEngineVersion
        ? log.warn('the cluster is moving to another store; no unit is placed or moved until that is finished', {
            hint: 'when all machines use the new store: kvctl migrate --finish OLD NEW; when all have stayed with the old one: kvctl migrate --finish NEW OLD',
          })
        : log.warn('the registry belongs to a newer engine, this one takes no part', fields),
    engineRound({ seconds, tasks: count }) {
      rounds.add()
      roundSeconds.observe(seconds)
      log.debug('engine round', { seconds, tasks: count })
    },
    engineFailed(error) {
      roundFailures.add({ type: 'run' })
      if (!store.failed(error)) log.warn('engine round failed', errorFields(error))
    },
    machineAway(fields) {
      roundFailures.add({ type: 'machine_away' })
      log.warn('a machine is lost, its units move', fields)
    },
    brakeHolds({ text, machines, units }, isNews) {
      brakeUnits.set(units)
      if (!isNews) return
      log.error(`the brake holds: ${text}`, {
        // This line is logged again whenever a machine returns, so it names at most ten machines.
        machines: machines.slice(0, 10),
        units,
        hint: 'bring the machines back; or, if they are lost, run: fleetctl brake release',
      })
    },
    brakeEnds(fields) {
      brakeUnits.set(0)
      log.info('the brake holds no longer', fields)
    },
    engineTask(task) {
      tasks.add({ type: task.kind })
      const { unit, machine, reason } = task
      log.info(task.kind === 'schedule' ? 'unit placed' : 'unit taken from its machine', { unit, machine, reason })
    },
    engineTaskConflicted(task) {
      taskFailures.add({ type: task.kind })
      roundFailures.add({ type: 'schedule' })
      log.info('somebody else changed the unit, deciding anew', { unit: task.unit, task: task.kind })
    },
    agentTask(task) {
      agentTasks.add({ type: task.kind })
      failures.delete(task.kind === 'reload' ? '' : task.unit)
      if (task.kind !== 'reload') log.info(`unit ${done[task.kind]}`, { unit: task.unit, reason: task.reason })
    },
    agentTaskFailed(task, error, retryInMs) {
      agentFailures.add({ type: task.kind })
      const unit = task.kind === 'reload' ? {} : { unit: task.unit }
      const why = errorFields(error)
      const failure = `${task.kind} ${why.error}`
      if (failures.get(unit.unit ?? '') === failure) return
      // Bounds the map. Clearing it only repeats some log lines.
      if (failures.size >= 1000) failures.clear()
      failures.set(unit.unit ?? '', failure)
      const say = (fields: LogFields): void => log.error('task failed', fields)
      tell(`${task.kind} ${why.code}`, say, { task: task.kind, ...unit, retryInMs, ...why })
    },
    unitKeptOff: (fields) => tell('kept off', (all) => log.warn('unit kept off this machine', all), fields),
    agentFailed(error) {
      if (!store.failed(error)) log.warn('agent round failed', errorFields(error))
    },
    publishFailed(error, fields) {
      if (!store.failed(error, fields)) log.warn('state not published', { ...fields, ...errorFields(error) })
    },
    textRemoved: (fields) => log.debug('text of no unit removed', fields),
    leftoversRemoved: (fields) => log.debug('keys of no unit removed', fields),
    apiFailed(error, fields) {
      if (!store.failed(error, fields)) log.warn('request failed', { ...fields, ...errorFields(error) })
    },
  }
}

const done = { load: 'loaded', unload: 'unloaded', start: 'started', restart: 'restarted', stop: 'stopped' } as const
