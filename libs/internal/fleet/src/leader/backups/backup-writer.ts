/** The leader keeps a record for each backup set, and carries out moves with data, restores and verifications. */

import { isUnitReady, isUnitRunning } from '@cluster/fleet-api'
import {
  type BackupObservation,
  type BackupRecord,
  type BackupSet,
  groupOf,
  isTransferring,
  knowsRepository,
  planBackupRecord,
  planVerification,
  transferDeadlineMs,
  verificationDueAtMs,
} from '@cluster/rollout'
import type { Policy } from '@cluster/scheduler'
import { readFleetSettings } from '@cluster/unit-file/internal'
import { hasEnded } from '@cluster/unit-manager'
import { askedPauseOf, isBackupJob } from '../../registry/backup-records.ts'
import { type ClusterView, unitStatesOnLiveMachines } from '../../registry/cluster-view.ts'
import { jobQueriesOf } from '../../registry/job-queries.ts'
import { swapDataRecord } from '../../registry/key-client.ts'
import { keyWakesWatcher } from '../../registry/keys.ts'
import type { DataRecordWrite } from '../../registry/placement-codecs.ts'
import { unitsNeededByJob } from '../../registry/ready-instances.ts'
import type { LeaderContext } from '../context.ts'
import { unitsWithOwnHome } from '../placement/data-records.ts'
import { findNewHome } from '../placement/new-home.ts'
import { findMoveDestination } from '../placement/placement-queries.ts'
import { backupSetOf, findTransferRival, homeOfSet } from './backup-queries.ts'
import { observeVerification } from './observe-verification.ts'
import { observeTrial, planReturn, workingUnitsOf } from './trial.ts'

/** The loss of a machine is confirmed by time alone, so a transfer is looked at this often. */
const transferPollMs = 1000
/** The same for a verification, and for a machine that could take one. */
const verificationPollMs = 10_000
const idleMs = 3_600_000

/** Runs for one leadership. Without a transfer it writes only for a backup, a verification or a changed set. */
export function writeBackupRecords(leader: LeaderContext): Promise<void> {
  const { registry, observed, policy, events, clock, signal, reconcile } = leader
  let isBusy = false
  /** A backup's service may be stored before the unit that gets `Backup=`, and has no record until then. */
  let hasJobs = false
  const round = async (view: ClusterView): Promise<number> => {
    const nowMs = Math.floor(clock.nowMs())
    const isLost = (id: string): boolean =>
      !view.machines.has(id) && observed.lossConfirmedAtMs(id) <= clock.monotonicMs()
    const backedUp = new Set(
      [...view.records.backup.values()].filter(knowsRepository).map(({ set }) => set.application),
    )
    const isSilent = (id: string): boolean => !view.machines.has(id) && !isLost(id)
    const all = new Map(view.records.backup)
    let [waitMs, verificationWaitMs] = [idleMs, idleMs]
    const jobs = new Set([...view.records.backup.keys(), ...[...view.units.keys()].filter(isBackupJob)])
    hasJobs = jobs.size > 0
    for (const job of jobs) {
      const before = view.records.backup.get(job)
      // A unit that cannot be read is not a unit that is gone.
      if ([job, ...(before?.set.units ?? [])].some((unit) => view.unreadableUnits.has(unit))) continue
      if (before !== undefined) await changeHome(leader, view, before)
      const hasRepository = backedUp.has(view.records.owner.get(job) ?? '')
      const seen = { ...observeBackup(view, policy, job, before), hasRepository, isLost, nowMs }
      const planned = planBackupRecord(before, seen)
      const after =
        planned && planVerification(planned, { ...observeVerification(view, job, planned, all), isSilent, nowMs })
      if (after !== undefined) {
        all.set(job, after)
        const isOpen = after.verification !== undefined && !['done', 'failed'].includes(after.verification.state)
        const dueInMs = isOpen ? 0 : verificationDueAtMs(after) - nowMs
        verificationWaitMs = Math.min(verificationWaitMs, Math.max(dueInMs, verificationPollMs))
      }
      if (after !== undefined && (isTransferring(after.transfer) || after.secretCheck !== undefined))
        waitMs = Math.min(waitMs, transferPollMs, Math.max(0, transferDeadlineMs(after) - nowMs))
      if (after === before || (await registry.engine.keys.backup(job).swap(before, after, signal)) === undefined)
        continue
      if (after?.transfer !== undefined && after.transfer.phase !== before?.transfer?.phase)
        events.transferPhase(after.set.unit, after.transfer)
      if (after?.verification !== undefined && after.verification.state !== before?.verification?.state)
        events.verificationState(after.set.unit, after.verification)
    }
    isBusy = waitMs < idleMs
    return Math.min(waitMs, verificationWaitMs)
  }
  return reconcile({
    round,
    onChange: ({ keys, resync }, { records }) =>
      resync ||
      keys.some((key) => {
        if (key.kind === 'backup' || key.kind === 'data-report') return true
        if (key.kind === 'steps' && records.dataReport.size > 0) return true
        if (isBusy) return keyWakesWatcher(key, 'rollout')
        if (!['application', 'job-object', 'target-state', 'target', 'owner', 'home'].includes(key.kind)) return false
        return hasJobs || ('unit' in key && isBackupJob(key.unit))
      }),
  })
}

/** The writes of the phases `switch` and `return`. Each round makes those that are still missing. */
async function changeHome({ registry: { engine }, signal }: LeaderContext, view: ClusterView, record: BackupRecord) {
  const { ended, leaving, toPlace } = planReturn(view, record)
  const { from = '', to = '' } = record.transfer ?? {}
  for (const unit of ended) await engine.keys.ended(unit).delete({ signal })
  for (const write of newHomes(view, record)) await swapDataRecord(engine.keys, write, signal)
  for (const unit of leaving) await engine.unschedule(unit, to, signal)
  for (const unit of toPlace) await engine.schedule(unit, from, signal)
}

function observeBackup(
  view: ClusterView,
  policy: Policy,
  job: string,
  record: BackupRecord | undefined,
): Omit<BackupObservation, 'hasRepository' | 'isLost' | 'nowMs'> {
  const { units, records } = view
  const application = records.owner.get(job)
  const set = application === undefined ? undefined : backupSetOf(view, job, application)
  const stored = record?.set
  const { unit = '', units: names = [] } = stored ?? {}
  // An update may create the unit only after a companion has started, and that waits for the first transfer.
  const placed = record?.transfer?.isInitial && !units.has(unit) ? names : [unit]
  const machine = placed.map((name) => units.get(name)?.machine).find((id) => id !== undefined)
  const isServing = (name: string): boolean =>
    units.get(name)?.targetState === 'launched' && unitStatesOnLiveMachines(view, name).some(isUnitReady)
  /** A oneshot that has finished counts as ready, but a transfer does not interrupt it. */
  const wouldBeInterrupted = (name: string): boolean =>
    isServing(name) && unitStatesOnLiveMachines(view, name).some(isUnitRunning)
  const hasBudget = (name: string): boolean =>
    readFleetSettings(name, units.get(name)?.options ?? []).maxUnavailable !== undefined
  return {
    set,
    hasUnits: [job, ...names].some((name) => units.has(name)),
    applicationState: stored && records.application.get(stored.application)?.state,
    machine,
    home: stored && (isTransferring(record?.transfer) || record?.copies.length) ? homeOfSet(view, stored) : undefined,
    report: (id) => records.dataReport.get(`${job}/${id}`),
    pause: set && observePause(view, job, set),
    isAdmitted({ id, isForced }) {
      const steps = records.steps.get(groupOf(unit))?.steps ?? []
      if (steps.some((step) => step.kind === 'transfer' && step.unit === unit && step.order === id)) return true
      // A unit that its backup has paused is about to serve again.
      if (isServing(unit) || (isForced !== true && needsHandshake(view, names))) return false
      // The companions stop too, and the step counts in their budgets.
      return isForced === true || !names.some((name) => hasBudget(name) && wouldBeInterrupted(name))
    },
    objection(to) {
      // While a machine is not registered, the scheduler's answer about it is not final.
      const mustFit = machine !== undefined && machine !== to && [machine, to].every((id) => view.machines.has(id))
      if (mustFit && findMoveDestination(view, policy, unit, { to }) === undefined)
        return `${unit} no longer fits on the new machine`
      return record?.transfer && findTransferRival(view, record.set, { ...record.transfer, to })
    },
    hasStopped: (id) =>
      view.machines.has(id) &&
      (stored?.writers ?? []).every((name) => hasEnded(view.states.get(name)?.get(id)?.activeState ?? 'inactive')),
    hasUnplaced: record !== undefined && planReturn(view, record).unplaced.length > 0,
    alternative(avoid) {
      if (record?.transfer === undefined) return undefined
      const { set, transfer } = record
      const hasRival = (to: string): boolean => findTransferRival(view, set, { ...transfer, to }) !== undefined
      const unfit = [...avoid, ...[...view.machines.keys()].filter(hasRival)]
      return findNewHome(view, policy, unit, transfer.from ?? '', undefined, unfit)
    },
    workingUnits: (home) => (stored === undefined ? [] : workingUnitsOf(view, stored, home)),
    trial: (trialUnits, to) => observeTrial(view, trialUnits, to),
    hasArrived: (to) =>
      record !== undefined &&
      planReturn(view, record).ended.length === 0 &&
      newHomes(view, record).length === 0 &&
      names.every(
        (name) =>
          (units.get(name)?.machine ?? to) === to &&
          unitStatesOnLiveMachines(view, name).every((state) => state.machine === to),
      ),
  }
}

/** Whether a job of these units is running, or another one could start beside a unit that is active but not ready. */
function needsHandshake(view: ClusterView, units: readonly string[]): boolean {
  const { runsStoppedWith, concernsOtherJobs } = jobQueriesOf(view)
  const active = units.filter((unit) => unitStatesOnLiveMachines(view, unit).some(isUnitRunning))
  return runsStoppedWith(units).length > 0 || active.some((unit) => concernsOtherJobs(unit))
}

/** Whether the pause of a backup concerns units outside its set, and which run has its step. */
function observePause(view: ClusterView, job: string, set: BackupSet): BackupObservation['pause'] {
  const { units, records } = view
  const names = new Set(set.units.flatMap((unit) => [unit, groupOf(unit)]))
  const isDependentJob = ([unit, owner]: readonly [string, string]): boolean =>
    owner === set.application && !names.has(unit) && unitsNeededByJob(units.get(unit)).some((name) => names.has(name))
  if (set.mode !== 'stop' || (set.instance === undefined && ![...records.owner].some(isDependentJob))) return undefined
  const asked = askedPauseOf(view, job)
  const steps = records.steps.get(groupOf(set.unit))?.steps ?? []
  const hasStep = steps.some(({ unit, order }) => unit === set.unit && order === asked)
  return { pausesInStep: true, admittedPause: hasStep ? asked : undefined }
}

/** The writes that give a set the home to which its transfer has brought the data, or its old home again. */
function newHomes(view: ClusterView, { set, transfer }: BackupRecord): readonly DataRecordWrite[] {
  if (transfer?.phase !== 'switch' && transfer?.phase !== 'return') return []
  const after = transfer.phase === 'switch' ? transfer.to : transfer.from
  return unitsWithOwnHome(view, set.unit)
    .map((unit) => ({ key: 'home' as const, unit, before: view.records.home.get(unit), after }))
    .filter(({ before, after }) => before !== after)
}
