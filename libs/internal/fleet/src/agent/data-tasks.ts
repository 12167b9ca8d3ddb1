/**
 * The agent's part in backups: it tells the service of each backup what to save, runs this machine's tasks of moves,
 * restores and verifications, and reports the results to the leader. See docs/decisions/043-backups.md.
 */

import { isKvError } from '@cluster/kv'
import { createTrigger, describeError, getOrCreate, messageOf } from '@cluster/prelude'
import {
  type BackupOrders,
  type BackupRecord,
  type BackupResult,
  type BackupSet,
  backupResultSchema,
  backupSecretName,
  type DataFailure,
  type DataReport,
  type DataTask,
  type DataTaskResult,
  isBackupUnit,
  isTransferring,
  killedWriterFailure,
  knowsRepository,
  mayDivergeOn,
  phaseMeanings,
  runningVerificationOf,
  type Snapshot,
  type Transfer,
  taskMachineOf,
  taskResultSchema,
} from '@cluster/rollout'
import { dataKey, secretSetsDirectory } from '@cluster/unit-file/internal'
import { hasEnded, type UnitRuntimeState } from '@cluster/unit-manager'
import * as v from 'valibot'
import { runReconcileLoop } from '../reconcile-loop.ts'
import type { ClusterView } from '../registry/cluster-view.ts'
import { agentTtlSecondsMax } from '../registry/keys.ts'
import { withTimeLimit } from '../time-limit.ts'
import type { AgentContext } from './context.ts'
import type { ReadUnitHealth } from './health-monitor.ts'
import { pausedUnitsOf } from './pauses.ts'
import { isTriggerUnit } from './unit-dependencies.ts'

type Runtimes = ReadonlyMap<string, UnitRuntimeState>

/** What the agent remembers about one backup set. */
type Tracked = {
  orders?: string | undefined
  confirmedAtMs?: number
  /** The result of the service's last run, and the state of the service when it was read. */
  run?: { readonly state: string; readonly result: BackupResult | undefined } | undefined
  task?: Task | undefined
  verification?: SideTask | undefined
  secretCheck?: SideTask | undefined
  /** The invocations of the units when the final pass, or the last comparison, of this transfer began. */
  stopped?: { readonly id: string; readonly invocations: readonly string[] } | undefined
  /** The invocations of the writers that had timed out before a move stopped the units. */
  timedOut?: readonly (string | undefined)[] | undefined
  /** A unit of the set was running on this former home. It is reported until the record has it. */
  hasDiverged?: true | undefined
  reported?: { readonly text: string; readonly atMs: number } | undefined
}

type Task = Pick<Transfer, 'id' | 'phase'> & { readonly stop: AbortController; result?: DataTaskResult }

/** A task that belongs to no transfer. */
type SideTask = Omit<Task, 'phase'>
type SideAction =
  | { readonly action: 'verify'; readonly snapshot: Snapshot }
  | { readonly action: 'open'; readonly snapshot: Snapshot | undefined }

/** A report expires, so it is written again until the leader has stored it. */
const reportAgainMs = 60_000
/** Longer than `restic init` takes. */
const creationTurnMs = 20_000
/** New units stay stopped meanwhile, and an operator waits for them. */
const surveyMsMax = 60_000
const silentRepository: DataFailure = {
  kind: 'unreachable',
  text: `the repository has not answered within ${surveyMsMax / 1000} s`,
  hint: 'check RESTIC_REPOSITORY, and that the machine can reach the repository',
}
const secretRetryMs = 1000
const discardRetryMs = 60_000
/** A run tells of its pause through a file, which is read this often while the run may need a step. */
const pausePollMs = 500
/** A run writes its result before it deletes old snapshots, which may take long. */
const resultPollMs = 5000
const idleMs = 3_600_000

export function createDataTasks(context: AgentContext, readHealth: ReadUnitHealth) {
  const { dataJobs, observed, runtimeCache, secretSets, registry, registration, here, events, clock, random } = context
  const trigger = createTrigger(clock)
  const tracked = new Map<string, Tracked>()
  /** For each set, the time of the restore whose left copy this fleetd has inspected. */
  const inspected = new Map<string, number>()
  /** The jobs that had a transfer at the last deletion of staged copies; `undefined` if a deletion is due. */
  let sparedJobs: string | undefined
  observed.onChange(({ keys, resync }, { records }) => {
    const matters = resync || keys.some(({ kind }) => kind === 'backup' || kind === 'target')
    if (matters && (sparedJobs === undefined || records.backup.size + tracked.size > 0)) trigger.notify()
  })

  context.oneOffTasks.onChange(() => tracked.size > 0 && trigger.notify())

  const masked = async <Result extends DataTaskResult>(
    job: string,
    result: Result,
    secretSet?: string,
  ): Promise<Result> => {
    const [{ failure }, mask] = [result, await secretSets.masker(job, secretSet)]
    return failure === undefined
      ? result
      : { ...result, failure: { ...failure, text: mask(failure.text).slice(0, 2000) } }
  }

  /** Waits for the password while the store does not answer, as it may after a boot. The transfer has its own deadline. */
  async function installSecret(sha256: string, signal: AbortSignal): Promise<void> {
    for (;;) {
      try {
        return await secretSets.install({ sha256, names: [backupSecretName] }, signal)
      } catch (error) {
        if (!isKvError(error) || (error.code !== 'kv/unavailable' && error.code !== 'kv/timeout')) throw error
      }
      await clock.sleep(secretRetryMs, signal)
    }
  }

  /** Gives the failure if the machine cannot get an image. Otherwise the units need not wait for it while they are down. */
  async function pullImages({ needs = [] }: DataTask, signal: AbortSignal): Promise<DataTaskResult | undefined> {
    for (const { unit, client, name: image } of needs) {
      try {
        if (client !== undefined) await context.units.pullImage({ client, image }, signal, unit)
      } catch (error) {
        const text = `the new machine cannot run ${unit}: ${messageOf(error)}`
        return {
          failure: { kind: 'cannot-run', text, hint: 'pull the image on the new machine, or name another machine' },
        }
      }
    }
    return undefined
  }

  async function runTask(job: string, task: DataTask, { sha256 }: Transfer['secret'], signal: AbortSignal) {
    try {
      if (dataJobs === undefined)
        return failed('this fleetd cannot run restic', 'use a machine that runs its units with systemd')
      if (task.action !== 'compare') await installSecret(sha256, signal)
      await context.inventory.waitForRemovals(task.set)
      if (task.action === 'install') await context.inventory.prepareRestore(task.set, signal)
      const filled = context.inventory.filledPlacesOf(task.set)
      const run = (limit: AbortSignal) => dataJobs.run(job, { ...task, filled }, AbortSignal.any([signal, limit]))
      const answer = await (task.action === 'survey' ? withTimeLimit(clock, surveyMsMax, run) : run(signal))
      const result = v.parse(taskResultSchema, answer ?? { failure: silentRepository })
      if (task.action === 'install' && result.snapshot !== undefined)
        await context.inventory.noteRestore(task.set, result.setAside ?? [], signal)
      return await masked(job, result.failure ? result : ((await pullImages(task, signal)) ?? result), sha256)
    } catch (error) {
      return await masked(job, failed(describeError(error).join(': ')), sha256)
    }
  }

  /** Starts the task that this machine has now, and stops any other. Returns what there is to report about the transfer. */
  function updateTask(job: string, state: Tracked, view: ClusterView, runtimes: Runtimes): DataReport['task'] {
    const record = view.records.backup.get(job)
    const transfer = record?.transfer
    const isOurs = isTransferring(transfer) && taskMachineOf(transfer) === here.machine
    if (state.task !== undefined && !(isOurs && state.task.id === transfer.id && state.task.phase === transfer.phase)) {
      state.task.stop.abort()
      state.task = undefined
    }
    if (record === undefined || !isTransferring(transfer)) return undefined
    const { id, phase } = transfer
    const running = pausedUnitsOf(view, record, here.machine).flatMap((unit) => runtimes.get(unit) ?? [])
    const invocations = record.set.writers.flatMap((unit) => runtimes.get(unit)?.invocationId ?? [])
    const isDown = running.every(({ activeState }) => hasEnded(activeState))
    // What a unit writes after the final pass would be missing on the new machine.
    const { stopped } = state
    if (stopped?.id === id && invocations.some((invocation) => !stopped.invocations.includes(invocation)))
      return { id, phase, result: failed('a unit was started on its machine during the move', 'run the command again') }
    const timedOut = record.set.writers.filter((unit) => runtimes.get(unit)?.result === 'timeout')
    const invocationOf = (unit: string) => runtimes.get(unit)?.invocationId
    if (phaseMeanings[phase].mayRun === 'home') state.timedOut = timedOut.map(invocationOf)
    if (!isOurs) return undefined
    const killed = timedOut.find((unit) => !state.timedOut?.includes(invocationOf(unit)))
    if (phase === 'final' && isDown && killed !== undefined)
      return { id, phase, result: { failure: killedWriterFailure(killed) } }
    // No such task begins during a transfer, so only one from before can be in the way.
    const { runningFor } = context.oneOffTasks.of(record.set.writers)
    if (runningFor !== undefined)
      return {
        id,
        phase,
        result: failed(`"fleetctl run ${runningFor}" is using the data`, 'wait until that command has ended'),
      }
    const needsStop = phaseMeanings[phase].mayRun === 'nowhere'
    if (state.task === undefined && (!needsStop || isDown)) {
      const task: Task = { id, phase, stop: new AbortController() }
      state.task = task
      if (phase === 'final' || phase === 'recall') state.stopped = { id, invocations }
      void runTask(job, taskOf(record, transfer), transfer.secret, task.stop.signal).then((result) => {
        task.result = result
        trigger.notify()
      })
    }
    return state.task?.result && { id, phase, result: state.task.result }
  }

  /** Starts the wanted task unless it has begun, and stops any other. */
  function keepRunning(
    before: SideTask | undefined,
    job: string,
    wanted:
      | ({ readonly set: BackupSet; readonly id: string; readonly secret: Transfer['secret'] } & SideAction)
      | undefined,
  ): SideTask | undefined {
    if (before?.id === wanted?.id) return before
    before?.stop.abort()
    if (wanted === undefined) return undefined
    const { secret, ...task } = wanted
    const begun: SideTask = { id: task.id, stop: new AbortController() }
    void runTask(job, { ...task, environmentFile: environmentFileOf(secret) }, secret, begun.stop.signal).then(
      (result) => {
        begun.result = result
        trigger.notify()
      },
    )
    return begun
  }

  /** Starts the verification that this machine has now, and stops any other. Returns its result. */
  function updateVerification(
    job: string,
    state: Tracked,
    record: BackupRecord | undefined,
  ): DataReport['verification'] {
    const running = runningVerificationOf(record)
    const own = running?.machine === here.machine && !isTransferring(record?.transfer) ? running : undefined
    const wanted = record && own && { set: record.set, id: own.id, secret: own.secret, snapshot: own.snapshot }
    state.verification = keepRunning(state.verification, job, wanted && { ...wanted, action: 'verify' })
    return state.verification?.result && { id: state.verification.id, result: state.verification.result }
  }

  /** Tries the new `restic.env` that the record names for this machine. Returns the result, once there is one. */
  function updateSecretCheck(job: string, state: Tracked, record: BackupRecord | undefined): DataReport['secretCheck'] {
    const own = record?.secretCheck?.machine === here.machine ? record.secretCheck : undefined
    const wanted = record &&
      own && { set: record.set, id: String(own.secret.version), secret: own.secret, snapshot: own.snapshot }
    // Under another name, so that it does not wait for another task of the set.
    state.secretCheck = keepRunning(state.secretCheck, `open-${job}`, wanted && { ...wanted, action: 'open' })
    const result = state.secretCheck?.result
    return own && result && { version: own.secret.version, failure: result.failure }
  }

  /**
   * Keeps the instructions of a service that is placed here. Returns the result of its last run, if the record lacks
   * it.
   */
  async function updateService(job: string, state: Tracked, record: BackupRecord | undefined, runtimes: Runtimes) {
    // The view of a machine that is cut off may be old. Until its key expires, no other machine takes the set over.
    if (registration.isCurrent()) state.confirmedAtMs = Math.floor(clock.nowMs())
    const all = observed.view()?.records.backup.values() ?? []
    const isAdmitted = record?.admittedPause !== undefined && record.admittedPause === runtimes.get(job)?.invocationId
    const orders = record && {
      ...ordersOf(record, runtimes, readHealth, all),
      awaitsStep: (record.pausesInStep && !isAdmitted) || undefined,
      confirmedAtMs: state.confirmedAtMs,
      filled: context.inventory.filledPlacesOf(record.set),
      oneOffTasks: context.oneOffTasks.of(record.set.writers),
    }
    const text = orders && JSON.stringify(orders)
    if (text !== state.orders) await dataJobs?.writeOrders(job, orders)
    state.orders = text
    const runtime = runtimes.get(job)
    if (record === undefined || runtime === undefined) return undefined
    const now = `${runtime.invocationId} ${runtime.activeState}`
    if (state.run?.state !== now || runtime.activeState === 'activating') {
      const found = v.safeParse(backupResultSchema, await dataJobs?.readResult(job))
      state.run = { state: now, result: found.success ? await masked(job, found.output) : undefined }
    }
    return state.run.result?.endedAtMs === record.lastRun?.endedAtMs ? undefined : state.run.result
  }

  function noteDivergence(job: string): void {
    getOrCreate(tracked, job, (): Tracked => ({ orders: '' })).hasDiverged = true
    trigger.notify()
  }

  /** Looks once for writes after the restore in a copy that is left here. A unit may have run, and have ended since. */
  function inspectLeftCopy(job: string, { set, copies }: BackupRecord, signal: AbortSignal): void {
    const left = copies.find(
      ({ machine, wasSilent, hasDiverged }) => machine === here.machine && wasSilent && !hasDiverged,
    )
    if (left === undefined || inspected.get(job) === left.atMs) return
    inspected.set(job, left.atMs)
    context.inventory.listCopies({ data: set.places.map(({ place }) => dataKey(place)), inUse: [] }, signal).then(
      (found) => {
        if (found.copies.some(({ kind, modifiedAtMs = 0 }) => kind === 'place' && modifiedAtMs > left.atMs))
          noteDivergence(job)
      },
      (error: unknown) => {
        inspected.delete(job)
        events.publishFailed(error)
      },
    )
  }

  /** A task that is killed, or a transfer that ends between two tasks, leaves a download as large as the data. */
  function discardEndedRestores(view: ClusterView, signal: AbortSignal): void {
    const jobs = [...view.records.backup].flatMap(([job, { transfer }]) => (isTransferring(transfer) ? job : []))
    if (sparedJobs === jobs.join()) return
    sparedJobs = jobs.join()
    dataJobs?.discardStaging(jobs, signal).catch(async (error: unknown) => {
      if (signal.aborted) return
      events.publishFailed(error)
      await clock.sleep(discardRetryMs, signal)
      sparedJobs = undefined
      trigger.notify()
    })
  }

  async function publish(job: string, state: Tracked, report: DataReport, signal: AbortSignal): Promise<void> {
    const key = registry.agent.keys.dataReport(job, here.machine)
    const [text, atMs] = [JSON.stringify(report), clock.monotonicMs()]
    if (text === '{}') {
      if (state.reported !== undefined) await key.delete({ signal })
      state.reported = undefined
    } else if (text !== state.reported?.text || atMs - state.reported.atMs >= reportAgainMs) {
      await key.put(report, { ttlSeconds: agentTtlSecondsMax, signal })
      state.reported = { text, atMs }
    }
  }

  async function round(signal: AbortSignal): Promise<number> {
    const view = observed.view()
    // No data is not empty data: tasks go on, and services keep their instructions.
    if (view === undefined) return tracked.size === 0 ? idleMs : 1000
    discardEndedRestores(view, signal)
    if (view.records.backup.size + tracked.size === 0) return idleMs
    const runtimes = await runtimeCache.list()
    let [isPolling, isBackingUp] = [false, false]
    for (const job of new Set([...view.records.backup.keys(), ...tracked.keys()])) {
      const record = view.records.backup.get(job)
      if (record !== undefined) inspectLeftCopy(job, record, signal)
      // An earlier fleetd may have left instructions, and a result that must not outlive the service.
      const state: Tracked = tracked.get(job) ?? { orders: runtimes.has(job) ? '' : undefined }
      tracked.set(job, state)
      const verification = updateVerification(job, state, record)
      const task = updateTask(job, state, view, runtimes)
      const secretCheck = updateSecretCheck(job, state, record)
      const isHere = view.units.get(job)?.machine === here.machine
      const run = await updateService(job, state, isHere ? record : undefined, runtimes)
      const { activeState, invocationId } = runtimes.get(job) ?? {}
      const mayAsk = isHere && record !== undefined && asksForStep(record) && activeState === 'activating'
      isPolling ||= mayAsk
      isBackingUp ||= isHere && activeState === 'activating'
      const pause = mayAsk && (await dataJobs?.isPauseWanted(job)) ? invocationId : undefined
      if (record === undefined || !mayDivergeOn(record, here.machine)) state.hasDiverged = undefined
      await publish(job, state, { run, pause, hasDiverged: state.hasDiverged, task, verification, secretCheck }, signal)
      const hasSideWork = state.verification ?? state.secretCheck ?? state.hasDiverged
      if (!isHere && !isTransferring(record?.transfer) && !hasSideWork) tracked.delete(job)
    }
    if (isPolling || isBackingUp) return isPolling ? pausePollMs : resultPollMs
    return [...tracked.values()].some(({ reported }) => reported !== undefined) ? reportAgainMs : idleMs
  }

  return {
    /** Call this with the states of the units before the agent acts on them: it stops those of a former home at once. */
    noteRuns(view: ClusterView, runtimes: Runtimes): void {
      for (const [job, record] of view.records.backup) {
        const isStray = (unit: string): boolean =>
          !hasEnded(runtimes.get(unit)?.activeState ?? 'inactive') && view.units.get(unit)?.machine !== here.machine
        if (mayDivergeOn(record, here.machine) && record.set.writers.some(isStray)) noteDivergence(job)
      }
    },
    /** Call this when a unit or the result of its health check has changed. */
    notify: (): void => void (tracked.size > 0 && trigger.notify()),
    async run(signal: AbortSignal): Promise<void> {
      await runReconcileLoop({ trigger, round, onFailure: events.publishFailed, random }, signal)
      for (const { task, verification, secretCheck } of tracked.values())
        for (const each of [task, verification, secretCheck]) each?.stop.abort()
    },
  }
}

/**
 * Whether a run asks the leader for a step. Beside a timer of its own set it asks, but need not wait for the answer: the
 * handshake only stops that timer, so that the job in the way is not started again at once.
 */
const asksForStep = ({ pausesInStep, set }: BackupRecord): boolean =>
  pausesInStep === true || set.units.some((unit) => isTriggerUnit(unit) && !isBackupUnit(unit))

const failed = (text: string, hint?: string): { readonly failure: DataFailure } => ({
  failure: { kind: 'failed', text: text.slice(0, 2000), hint },
})

/** What the service of a set has to know. `all` are the records of the whole cluster. */
export function ordersOf(
  record: BackupRecord,
  runtimes: Runtimes,
  readHealth: ReadUnitHealth,
  all: Iterable<BackupRecord>,
): BackupOrders {
  const { set } = record
  const starting = set.writers.filter((unit) => {
    const runtime = runtimes.get(unit)
    // A replay that outlasts ReadyTimeoutSec= counts as failing, and so does one after the crash of a child process.
    return runtime?.activeState === 'active' && (readHealth(unit, runtime).health?.status ?? 'passing') !== 'passing'
  })
  const siblings = [...all].filter((other) => other.set.application === set.application)
  const mayCreateRepository = ![record, ...siblings].some(knowsRepository)
  const turn = siblings.filter((other) => other.set.unit < set.unit).length
  return { set, mayCreateRepository, createAfterMs: turn * creationTurnMs, starting }
}

const environmentFileOf = ({ sha256 }: Transfer['secret']): string =>
  `${secretSetsDirectory}/${sha256}/${backupSecretName}`

function taskOf({ set }: BackupRecord, { id, phase, snapshot, wanted, secret, needs, isSurvey }: Transfer): DataTask {
  const common = { id, set, environmentFile: environmentFileOf(secret) }
  if (isSurvey) return { ...common, action: 'survey' }
  if (phase === 'live') return { ...common, action: phase }
  if (phase === 'stage' || snapshot === undefined) return { ...common, action: 'stage', wanted, needs }
  if (phase === 'check') return { ...common, action: phase, snapshot, needs }
  return { ...common, action: phase === 'final' || phase === 'install' ? phase : 'compare', snapshot }
}
