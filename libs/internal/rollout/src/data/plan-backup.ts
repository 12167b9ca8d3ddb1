/**
 * The leader's decisions about one backup set: it stores what the agents report, and takes a transfer through its phases.
 * The home changes only after a complete copy is in place, so a transfer that fails leaves the unit where it was. It
 * changes back only if the new machine has reported that its stopped units have not changed that copy.
 */
import { dataKey } from '@cluster/unit-file/internal'
import type { ApplicationState } from '../application.ts'
import { factKey } from '../facts/fact.ts'
import {
  type BackupRecord,
  type DataCopy,
  type DataReport,
  destroyingRefusal,
  isTransferring,
  knowsRepository,
  phaseMeanings,
  secretCheckMs,
  type Transfer,
  taskMachineOf,
} from './backup-record.ts'
import type { BackupSet } from './backup-set.ts'
import { type DataFailure, type DataTaskResult, pauseWaitMsMax, type Snapshot } from './data-job.ts'

/** How the `trialUnits` of a transfer fare on the new machine. Those that are no longer launched do not count. */
export type TrialObservation = {
  readonly isReady: boolean
  /** A unit whose start has failed, once no other one is starting. */
  readonly failure: { readonly unit: string; readonly text: string } | undefined
  /** The highest `MinReadySec=` and `ReadyTimeoutSec=` of the units. */
  readonly minReadyMs: number
  readonly readyTimeoutMs: number
}

/** What the leader knows about a backup set at one moment. */
export type BackupObservation = {
  /** The set as the cluster's units define it now; `undefined` if it has no service or no `Backup=`. */
  readonly set: BackupSet | undefined
  /** Whether any unit of the record's set exists. */
  readonly hasUnits: boolean
  /** The state of the set's application; `undefined` if there is none. */
  readonly applicationState: ApplicationState | undefined
  /** Whether any record of the application knows its repository. */
  readonly hasRepository: boolean
  /** The machine that the unit is placed on, and its home. */
  readonly machine: string | undefined
  readonly home: string | undefined
  /** The agent's results that have not expired. */
  readonly report: (machine: string) => DataReport | undefined
  /** Whether the loss of a machine is confirmed. */
  readonly isLost: (machine: string) => boolean
  /** Whether the unit may be stopped: the transfer's step is stored, or the unit does not serve and no job runs. */
  readonly isAdmitted: (transfer: Transfer) => boolean
  /** What the record is to say about the pauses of backups. */
  readonly pause?: Pick<BackupRecord, 'pausesInStep' | 'admittedPause'> | undefined
  /** Why the units could not have their home on this machine; `undefined` if they could. */
  readonly objection: (machine: string) => string | undefined
  /** Whether a machine is up, and reports no unit that writes the set's data as running. */
  readonly hasStopped: (machine: string) => boolean
  /** Whether this machine is the home of the units, and no other machine has one of them. */
  readonly hasArrived: (machine: string) => boolean
  /** Whether a unit that should have a machine has none. */
  readonly hasUnplaced: boolean
  /** The best machine for the units other than these; `undefined` if none fits. */
  readonly alternative: (avoid: readonly string[]) => string | undefined
  /** The launched units of the set that have neither failed nor finished on this machine. */
  readonly workingUnits: (machine: string) => readonly string[]
  readonly trial: (units: readonly string[], machine: string) => TrialObservation
  /** Milliseconds since the Unix epoch. */
  readonly nowMs: number
}

/** `apply --restore` writes its records before the revision, so they are kept this long without units. */
const initialGraceMs = 300_000
/** While the units are stopped, a restore gets `BackupPauseSec=` and the time that its size needs at this rate. */
const slowestBytesPerMs = 2048
const copiesMax = 20
/** A unit may fail once while something that it needs still looks for it at its old home. */
const trialMsMin = 10_000
/** Added to the limits of a trial and of a comparison. By default, systemd gives a start or a stop 90 s. */
const marginMs = 120_000
/** How long a return waits for the old home to get the units. It may have lost the room for them. */
const placementMsMax = 20_000
/** The failures of a check that another machine may not have. */
const faultsOfMachine: readonly DataFailure['kind'][] = ['cannot-run', 'restic-missing', 'no-space']

/** The record that should be stored; `undefined` to delete it. It is `record` itself if nothing changes. */
export function planBackupRecord(record: BackupRecord | undefined, seen: BackupObservation): BackupRecord | undefined {
  const { set, hasUnits, nowMs } = seen
  if (record === undefined) return set && withRepository({ set, sinceMs: nowMs, copies: [], ...seen.pause }, seen)
  const { transfer } = record
  if (!hasUnits && !outlivesUnits(transfer, seen)) return undefined
  const reported = withLastRun(withPause(withFormerHomes(record, seen), seen), seen)
  const next = withRepository(withoutOldCheck(reported, seen), seen)
  const isBack = seen.machine !== undefined && !seen.isLost(seen.machine)
  if (transfer?.isSurvey && transfer.failure?.kind === 'machine-lost' && isBack) {
    const again = { phase: 'stage', from: undefined, to: undefined, failure: undefined, sinceMs: nowMs } as const
    return { ...next, transfer: { ...transfer, ...again } }
  }
  if (isTransferring(transfer)) return advance(next, transfer, seen)
  if (set === undefined) return record.transfer?.keepsStopped ? next : undefined
  return factKey(set) === factKey(record.set) ? next : withSet(next, set, nowMs)
}

/**
 * A snapshot belongs to a set only if it has one of its data directories. So a set whose data directories are all new
 * has no backup yet.
 */
function withSet(record: BackupRecord, set: BackupSet, nowMs: number): BackupRecord {
  const known = record.set.places.map(({ place }) => dataKey(place))
  if (record.latest === undefined || set.places.some(({ place }) => known.includes(dataKey(place))))
    return { ...record, set }
  const { latest, mayLackSnapshots, reporters, verified, verification, lastRun, ...rest } = record
  // The agent reports its last run again if the record has another.
  return { ...rest, set, sinceMs: nowMs, hasRepository: true, lastRun: lastRun && { endedAtMs: lastRun.endedAtMs } }
}

/** Whether a unit that has yet to come could otherwise start on empty or half-replaced data. */
function outlivesUnits(transfer: Transfer | undefined, { applicationState: state, nowMs }: BackupObservation): boolean {
  if (!isTransferring(transfer) || state === 'destroying') return false
  if (transfer.to !== undefined) return state !== undefined && transfer.phase === 'install' && !hasWayBack(transfer)
  // A hook, a failed update or the lack of a leader can hold the units of `apply --restore` back for any time.
  return nowMs < transfer.sinceMs + initialGraceMs || (state !== undefined && state !== 'done')
}

/** Each record keeps the fact, because the one with the good backup goes when its unit is renamed or removed. */
const withRepository = (record: BackupRecord, { hasRepository }: BackupObservation): BackupRecord =>
  hasRepository && !knowsRepository(record) ? { ...record, hasRepository } : record

/** The API removes its check, unless its fleetd ends first. The margin is for the clocks. */
const withoutOldCheck = (record: BackupRecord, { nowMs }: BackupObservation): BackupRecord =>
  nowMs > (record.secretCheck?.sinceMs ?? nowMs) + 2 * secretCheckMs ? { ...record, secretCheck: undefined } : record

function withPause(record: BackupRecord, { pause }: BackupObservation): BackupRecord {
  const { pausesInStep, admittedPause } = { ...pause }
  const isStored = record.pausesInStep === pausesInStep && record.admittedPause === admittedPause
  return isStored ? record : { ...record, pausesInStep, admittedPause }
}

/** Marks the copies on which a unit has gone on running, and follows an operator who has gone back to a copy. */
function withFormerHomes(record: BackupRecord, { home, report, nowMs }: BackupObservation): BackupRecord {
  const { phase, from, to } = record.transfer ?? {}
  const isLeftOn = (machine: string | undefined) => (copy: DataCopy) =>
    copy.kind === 'left-behind' && copy.machine === machine
  if (!isTransferring(record.transfer) && record.copies.some(isLeftOn(home))) {
    // `move --leave-data` has made that copy the data again, and has left the one of the last transfer behind.
    const machine = phase === 'done' ? to : from
    const isNew = machine !== undefined && !record.copies.some(isLeftOn(machine))
    const left: DataCopy[] = isNew ? [{ kind: 'left-behind', machine, atMs: nowMs }] : []
    const copies = [...record.copies, ...left].filter((copy) => !isLeftOn(home)(copy))
    return { ...withoutBackupsSinceTransfer(record), copies }
  }
  const isReported = (copy: DataCopy) => copy.wasSilent && !copy.hasDiverged && report(copy.machine)?.hasDiverged
  if (!record.copies.some(isReported)) return record
  return { ...record, copies: record.copies.map((copy) => (isReported(copy) ? { ...copy, hasDiverged: true } : copy)) }
}

/** The snapshots since a transfer are those of the new machine's copy, so they do not count for the one that it has left. */
function withoutBackupsSinceTransfer(record: BackupRecord): BackupRecord {
  const { transfer, verified } = record
  if (transfer?.phase !== 'done' || transfer.snapshot === undefined) return record
  const isFromBefore = verified !== undefined && verified.snapshot.atMs <= transfer.snapshot.atMs
  return { ...record, latest: transfer.snapshot, verified: isFromBefore ? verified : undefined }
}

function withLastRun(record: BackupRecord, { machine, report }: BackupObservation): BackupRecord {
  // A former home reports nothing that counts: its data is no longer that of the unit.
  const run = machine === undefined ? undefined : report(machine)?.run
  if (run === undefined || run.endedAtMs === record.lastRun?.endedAtMs) return record
  const { snapshots: listed, skipped } = (run.snapshot === undefined ? record.lastRun : run) ?? {}
  // restic lists sizes only since 0.17, so each snapshot keeps the one that its own run has reported.
  const sizes = new Map([record.latest, ...(record.lastRun?.snapshots ?? [])].map((each) => [each?.id, each?.bytes]))
  const snapshots = listed?.map((each) => ({ ...each, bytes: each.bytes ?? sizes.get(each.id) }))
  const saved = run.snapshot === undefined ? record : withLatest(record, run.snapshot)
  return withReporter({ ...saved, lastRun: { ...run, snapshots, skipped } }, machine)
}

/** The record with a snapshot that is known to be the set's newest. */
const withLatest = ({ mayLackSnapshots, ...record }: BackupRecord, latest: Snapshot): BackupRecord => ({
  ...record,
  latest,
})

/** Notes the machine as the reporter of each snapshot that is new to the record. No agent can change an earlier entry. */
function withReporter(record: BackupRecord, machine: string | undefined): BackupRecord {
  const { latest, lastRun, reporters = {} } = record
  const ids = new Set([...(latest ? [latest] : []), ...(lastRun?.snapshots ?? [])].map(({ id }) => id))
  if (machine === undefined || ids.size === 0) return record
  const reporterOf = (id: string): string =>
    Object.keys(reporters).find((each) => reporters[each]?.includes(id)) ?? machine
  return { ...record, reporters: Object.fromEntries(Map.groupBy([...ids], reporterOf)) }
}

/** When a transfer is given up because it has kept the units stopped for too long; `Infinity` if there is no such time. */
export function transferDeadlineMs({ set, transfer }: BackupRecord): number {
  if (transfer === undefined || !hasWayBack(transfer)) return Number.POSITIVE_INFINITY
  const { phase, sinceMs, snapshot } = transfer
  if (phase === 'final') return sinceMs + set.pauseMs
  if (phase !== 'install') return Number.POSITIVE_INFINITY
  return sinceMs + set.pauseMs + Math.ceil((snapshot?.bytes ?? 0) / slowestBytesPerMs)
}

/**
 * Whether the units could go on with the data that their home has. A restore at the home replaces one data directory
 * after another.
 */
export const hasWayBack = ({ phase, from, to, keepsStopped }: Transfer): boolean =>
  keepsStopped !== true && phase !== 'switch' && !(phase === 'install' && from === to)

/** Whether the transfer is that of `apply --restore`, and has not begun to put data in place. */
export const isUntouched = ({ isInitial, phase }: Transfer): boolean =>
  isInitial === true && phase !== 'install' && phase !== 'switch'

/** The record after its transfer has failed. */
export const withFailedTransfer = (
  record: BackupRecord,
  transfer: Transfer,
  failure: DataFailure,
  nowMs: number,
): BackupRecord => ({
  ...record,
  transfer: {
    ...transfer,
    phase: 'failed',
    sinceMs: nowMs,
    failure,
    keepsStopped: !hasWayBack(transfer) || undefined,
    isInitial: isUntouched(transfer) || undefined,
  },
})

function advance(record: BackupRecord, transfer: Transfer, seen: BackupObservation): BackupRecord {
  const { kind, phase, from, to } = transfer
  const { nowMs } = seen
  const enter = (next: Transfer['phase'], more?: Partial<Transfer>): BackupRecord =>
    inPhase(record, { ...transfer, ...more }, next, nowMs)
  if (to === undefined)
    return seen.machine === undefined ? record : enter(phase, { from: seen.machine, to: seen.machine })
  if (phaseMeanings[phase].hasSwitched) return advanceAfterSwitch(record, transfer, to, seen)

  // The old home of a move reports a failure if a unit was started there after the final pass.
  const result = resultOn(taskMachineOf(transfer), transfer, seen)
  const failure =
    result?.failure ??
    (kind === 'move' ? resultOn(from, transfer, seen)?.failure : undefined) ??
    findObstacle(record, transfer, to, seen)
  if (failure !== undefined) {
    const mayChoose = (phase === 'check' || phase === 'stage') && faultsOfMachine.includes(failure.kind)
    const passedOver = mayChoose && transfer.passedOver !== undefined ? [...transfer.passedOver, to] : undefined
    const other = passedOver && seen.alternative(passedOver)
    return other === undefined
      ? withFailedTransfer(record, transfer, failure, nowMs)
      : enter(phase, { to: other, passedOver })
  }
  if (transfer.isSurvey) return result === undefined ? record : { ...record, transfer: undefined }
  if (phase === 'admission') {
    if (seen.isAdmitted(transfer))
      return enter(kind === 'move' ? 'final' : 'install', { trialUnits: trialUnitsOf(transfer, seen) })
    return nowMs < transfer.sinceMs + pauseWaitMsMax ? record : withFailedTransfer(record, transfer, notAdmitted, nowMs)
  }
  if (result?.snapshot === undefined || (phase === 'install' && mayStillRunAtHome(transfer, seen))) {
    return nowMs < transferDeadlineMs(record) ? record : withFailedTransfer(record, transfer, pauseLimit, nowMs)
  }
  const { snapshot, skipped, stripped, setAside = [] } = result
  if (phase === 'live') return enter('check', { snapshot, skipped })
  if (phase === 'check') return enter('admission')
  if (phase === 'stage') return enter('admission', { snapshot, skipped })
  if (phase === 'final') return withReporter(withLatest(enter('install', { snapshot, skipped }), snapshot), from)
  const kept = record.copies.filter((copy) => copy.kind !== 'left-behind' || copy.machine !== to)
  const replaced: DataCopy = { kind: 'before-restore', machine: to, paths: setAside, atMs: nowMs }
  const copies = setAside.length === 0 ? kept : [...kept, replaced].slice(-copiesMax)
  const switched = { ...enter('switch', { stripped }), copies }
  const isNewest = record.mayLackSnapshots && transfer.wanted === undefined
  return isNewest
    ? withLatest(switched, transfer.snapshot ?? snapshot)
    : { ...switched, latest: record.latest ?? transfer.snapshot }
}

/** Whether the home of a restore elsewhere was up when it began, and has yet to stop the units. */
const mayStillRunAtHome = ({ kind, from, to, homeAnswer, isForced }: Transfer, seen: BackupObservation): boolean =>
  kind === 'restore' &&
  from !== undefined &&
  from !== to &&
  homeAnswer === undefined &&
  !seen.hasStopped(from) &&
  !(isForced && seen.isLost(from))

const notAdmitted: DataFailure = {
  kind: 'not-ready',
  text: 'the cluster gave up after waiting a day to stop the units: a running job or MaxUnavailable= did not allow the stop',
  hint: 'see what is in the way with "fleetctl status", or repeat the move or restore with --force',
}

const inPhase = (
  record: BackupRecord,
  transfer: Transfer,
  phase: Transfer['phase'],
  sinceMs: number,
): BackupRecord => ({
  ...record,
  transfer: { ...transfer, phase, sinceMs },
})

function resultOn(
  machine: string | undefined,
  { id, phase }: Transfer,
  seen: BackupObservation,
): DataTaskResult | undefined {
  const task = machine === undefined ? undefined : seen.report(machine)?.task
  return task?.id === id && task.phase === phase ? task.result : undefined
}

function trialUnitsOf(transfer: Transfer, { isLost, workingUnits }: BackupObservation): Transfer['trialUnits'] {
  const { from, to } = transfer
  const hasOtherCopy = from !== undefined && from !== to && hasWayBack(transfer) && !isLost(from)
  const working = hasOtherCopy ? workingUnits(from) : []
  return working.length > 0 ? working : undefined
}

/** The record at the end of a transfer that leaves an unused copy on a machine. */
function withCopyOn(
  record: BackupRecord,
  machine: string | undefined,
  atMs: number,
  marks?: Pick<DataCopy, 'wasSilent' | 'hasDiverged'>,
): BackupRecord {
  if (machine === undefined) return record
  const copy: DataCopy = { kind: 'left-behind', machine, atMs, ...marks }
  return { ...record, copies: [...record.copies, copy].slice(-copiesMax) }
}

/** The phases from `switch` on. In any doubt the units stay on the new machine, which may have the only copy of a write. */
function advanceAfterSwitch(
  record: BackupRecord,
  transfer: Transfer,
  to: string,
  seen: BackupObservation,
): BackupRecord {
  const { kind, phase, from = to, trialUnits, sinceMs, isInitial, homeAnswer } = transfer
  const { nowMs } = seen
  const elapsedMs = nowMs - sinceMs
  const enter = (next: Transfer['phase'], failure = transfer.failure) =>
    inPhase(record, { ...transfer, failure }, next, nowMs)
  const wasSilent =
    homeAnswer !== undefined || (phase === 'switch' && kind === 'restore' && !seen.hasStopped(from)) || undefined
  const stay = (): BackupRecord => {
    const done = inPhase(record, { ...transfer, keepsStopped: undefined, failure: undefined }, 'done', nowMs)
    return withCopyOn(done, from === to || isInitial ? undefined : from, nowMs, {
      wasSilent,
      hasDiverged: homeAnswer === 'unit' || undefined,
    })
  }
  if (phase === 'return') {
    const isBack = seen.hasArrived(from) && (!seen.hasUnplaced || elapsedMs >= placementMsMax)
    return isBack ? withCopyOn(enter('failed'), to, nowMs) : record
  }
  if (phase === 'switch' && !seen.hasArrived(to)) return record
  const isSameSet = seen.set !== undefined && contentOf(seen.set) === contentOf(record.set)
  const isDisturbed = !isSameSet || seen.applicationState === 'destroying' || [from, to].some(seen.isLost)
  if (trialUnits === undefined || wasSilent || isDisturbed) return stay()
  if (phase === 'switch') return enter('trial')

  const { isReady, failure, minReadyMs, readyTimeoutMs } = seen.trial(trialUnits, to)
  if (phase === 'trial') {
    if (failure !== undefined && elapsedMs >= trialMsMin) return enter('inspect', doesNotRun(failure))
    return elapsedMs >= (isReady ? minReadyMs : readyTimeoutMs + marginMs) ? stay() : record
  }
  if (phase === 'inspect' && isReady) return stay()
  const result = resultOn(to, transfer, seen)
  if (result === undefined) return elapsedMs < record.set.pauseMs + marginMs ? record : stay()
  if (result.snapshot === undefined || result.failure !== undefined) return stay()
  return enter(phase === 'inspect' ? 'recall' : 'return')
}

const doesNotRun = ({ unit, text }: NonNullable<TrialObservation['failure']>): DataFailure => ({
  kind: 'does-not-run',
  text: `${unit} does not run on the new machine: ${text}`.slice(0, 2000),
  hint: 'repair that machine, or name another machine; an unused copy of the data stays on the failed machine, see: fleetctl data list',
})

const pauseLimit: DataFailure = {
  kind: 'pause-limit',
  text: 'the units were stopped for longer than BackupPauseSec= allows',
  hint: 'see whether the repository answers, or raise BackupPauseSec= and apply again',
}

/** The failure with which the leader ends a transfer because the cluster has changed; `undefined` if it may go on. */
function findObstacle(
  { set }: BackupRecord,
  transfer: Transfer,
  to: string,
  seen: BackupObservation,
): DataFailure | undefined {
  const { kind, phase, from, isInitial } = transfer
  // The task is repeated when the machine is back. Until then the data directories may be half replaced.
  if (phase === 'install' && from === to) return undefined
  // After the final pass, a move no longer needs its old home.
  const needed = kind === 'move' && phase !== 'install' && from !== undefined ? [to, from] : [to]
  if (needed.some(seen.isLost)) {
    const text =
      from === to ? 'the machine with its data was lost' : `the ${seen.isLost(to) ? 'new' : 'old'} machine was lost`
    return { kind: 'machine-lost', text, hint: 'see which machines are lost: fleetctl status' }
  }
  // Only a new request tries the address of a silent home.
  if (mayStillRunAtHome(transfer, seen) && seen.isLost(from ?? ''))
    return {
      kind: 'home-silent',
      text: 'the machine with its data has stopped responding, and may still run the unit',
      hint: 'run the command again',
    }
  if (seen.applicationState === 'destroying') return { kind: 'units-changed', ...destroyingRefusal(set.application) }
  const hint = 'run the command again'
  if (!isInitial && (seen.set === undefined || contentOf(seen.set) !== contentOf(set)))
    return { kind: 'units-changed', text: 'the units or their data have changed meanwhile', hint }
  if ((seen.home ?? seen.machine ?? from) !== from)
    return { kind: 'units-changed', text: 'the unit was moved to another machine meanwhile', hint }
  const objection = phase === 'admission' || phase === 'install' ? seen.objection(to) : undefined
  return objection === undefined ? undefined : { kind: 'no-longer-fits', text: objection, hint: 'name another machine' }
}

const contentOf = ({ units, places }: BackupSet): string =>
  factKey({ units, places: places.map(({ place, excludes }) => ({ place, excludes })) })
