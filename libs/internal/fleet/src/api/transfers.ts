/** The routes of moves with data, restores and verifications, an extension of fleet's API. They store a request; the leader does the rest. */

import type { FleetBackup, RefusalFact, RouteInput, Routes } from '@cluster/fleet-api'
import { err, ok, type Result } from '@cluster/prelude'
import {
  type BackupRecord,
  type BackupSet,
  hasWayBack,
  isTransferring,
  isUntouched,
  isUpdating,
  type Proposal,
  phaseMeanings,
  revisionInstances,
  standingFailureOf,
  type Transfer,
  type Verification,
  wantedRevision,
  withFailedTransfer,
  withVerificationRequest,
} from '@cluster/rollout'
import type { Policy } from '@cluster/scheduler'
import { deriveConstraints } from '@cluster/scheduler/internal'
import { dataKey, dataName, describeUnit, parseFleetName, readOptionsOrEmpty } from '@cluster/unit-file/internal'
import { nextCalendarTime } from '@cluster/unit-manager'
import {
  backupSetOf,
  findForeignWriter,
  findTransferRival,
  homeOfSet,
  secretOf,
} from '../leader/backups/backup-queries.ts'
import { readMachineNeeds } from '../leader/backups/machine-needs.ts'
import { backupRecordOf, findSharedPlace, isBackupJob, type NamedBackupRecord } from '../registry/backup-records.ts'
import type { ClusterView, RegistryUnit } from '../registry/cluster-view.ts'
import { splitCompanions } from '../registry/data-copies.ts'
import { placementFactsOf } from '../registry/view-constraints.ts'
import type { ApiContext, RouteHandler } from './context.ts'
import { planMove } from './plan-move.ts'
import { type ErrorReply, errorReply, refusalReply } from './reply.ts'
import { trySilentHome } from './silent-home.ts'
import { unitNotFoundReply } from './units.ts'

type Asked = RouteInput<Routes['startTransfer']>

/** The leader writes a record at each phase, and after each backup. */
const attemptsMax = 5

const refuse = (refusal: RefusalFact) => err(refusalReply(refusal))

export const startTransfer: RouteHandler<'startTransfer'> = async (context, call) => {
  const { name, input, signal } = call
  const change = [
    input.kind === 'move' ? 'move --with-data' : 'data restore',
    input.to && `to ${input.to}`,
    input.snapshot,
  ]
  call.noteChange(change.filter(Boolean).join(' '))
  call.noteRequest('unit', name, change.filter(Boolean).join(' '))
  return await changeRecord(context, call, input.isDryRun, async (view, { job, record }) => {
    // The wanted revision has a corrected password even while the unit's machine is lost.
    const stored = await context.registry.applications.read(record.set.application, signal)
    const wanted = revisionInstances(wantedRevision(stored), stored.application?.scale ?? {})
    const leaving = isUpdating(stored.application?.state) ? leavingWriter(view, record, wanted) : undefined
    if (leaving !== undefined && !keepsUnitsStopped(record))
      return refuse({ kind: 'writer-leaving', application: record.set.application, writer: leaving })
    const secret = secretOf(readOptionsOrEmpty(wanted.get(job)?.text ?? view.units.get(job)?.text ?? ''))
    if (secret === undefined) return refuse({ kind: 'no-backup', unit: name })
    const planned = planTransfer(view, context.policy, record, input)
    if (!planned.ok) return planned
    const { unit, units } = record.set
    const leavingHome = { unit, units, home: planned.value.from, isForced: input.isForced }
    const answer = await trySilentHome(context, view, leavingHome, signal)
    if (!answer.ok) return answer
    const nowMs = Math.floor(context.nowMs())
    // The agents tell transfers apart by their IDs.
    const id = String(Math.max(nowMs, Number(record.transfer?.id ?? 0) + 1))
    return ok({ ...record, transfer: { ...planned.value, id, sinceMs: nowMs, secret, homeAnswer: answer.value } })
  })
}

export const cancelTransfer: RouteHandler<'cancelTransfer'> = (context, call) => {
  call.noteRequest('unit', call.name, 'data cancel')
  return changeRecord(context, call, call.input.isDryRun, async (_view, { record }) => {
    const { set, transfer } = record
    if (!isTransferring(transfer)) return refuse({ kind: 'no-transfer', unit: set.unit })
    if (phaseMeanings[transfer.phase].hasSwitched) return refuse({ kind: 'data-arrived', unit: set.unit })
    if (!hasWayBack(transfer)) return refuse({ kind: 'no-way-back', unit: set.unit })
    const failure = { kind: 'canceled', text: `${call.user} has canceled it` } as const
    return ok(withFailedTransfer(record, transfer, failure, Math.floor(context.nowMs())))
  })
}

export const startVerification: RouteHandler<'startVerification'> = (context, call) => {
  call.noteChange('data verify')
  return changeRecord(context, call, false, async (_view, { record }) =>
    record.latest === undefined
      ? refuse({ kind: 'no-snapshot-yet', unit: record.set.unit })
      : ok(withVerificationRequest(record, Math.floor(context.nowMs()))),
  )
}

async function changeRecord(
  { registry, readView }: ApiContext,
  { name, signal }: { readonly name: string; readonly signal: AbortSignal },
  isDryRun: boolean | undefined,
  change: (view: ClusterView, found: NamedBackupRecord) => Promise<Result<BackupRecord, ErrorReply>>,
): Promise<FleetBackup | ErrorReply> {
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const view = await readView(1, signal)
    const found = backupRecordOf(view, name)
    const application = view.records.owner.get(name) ?? found?.record.set.application ?? ''
    if (view.records.application.get(application)?.state === 'destroying')
      return refusalReply({ kind: 'transfer-while-destroying', application })
    if (found === undefined)
      return view.units.has(name) ? refusalReply({ kind: 'no-backup', unit: name }) : unitNotFoundReply()
    const after = await change(view, found)
    if (!after.ok) return after.error
    const isStored = isDryRun || (await registry.api.keys.backup(found.job).swap(found.record, after.value, signal))
    if (isStored) return toBackup(found.job, after.value)
  }
  return errorReply(409, `the backups of ${name} have just changed; try again`)
}

const keepsUnitsStopped = ({ transfer }: BackupRecord): boolean =>
  transfer !== undefined && transfer.phase !== 'done' && !hasWayBack(transfer)

const activeKindOf = (transfer: Transfer | undefined) => (isTransferring(transfer) ? transfer.kind : undefined)

const leavingWriter = (view: ClusterView, { set }: BackupRecord, wanted: ReadonlyMap<string, unknown>) =>
  set.writers.find((unit) => view.units.has(unit) && !wanted.has(unit))

/**
 * Refuses to remove or rename a unit whose data is on its way, or half replaced. The record would go with the unit, and a
 * successor would start on whatever is in the data directories.
 */
export function transferRefusals(application: string, { revision, scale }: Proposal, view: ClusterView): RefusalFact[] {
  return [...view.records.backup.values()].flatMap((record): RefusalFact[] => {
    const { set, transfer } = record
    const isUnsafe = isTransferring(transfer) || keepsUnitsStopped(record)
    // The unit of a failed `apply --restore` has never had data.
    if (
      set.application !== application ||
      !isUnsafe ||
      transfer?.isSurvey ||
      (transfer?.isInitial && transfer.phase === 'failed')
    )
      return []
    const writer = leavingWriter(view, record, revisionInstances(revision, scale))
    if (writer === undefined) return []
    return [{ kind: 'removes-unsafe-data', unit: set.unit, writer, transfer: activeKindOf(transfer) }]
  })
}

/** Refuses to destroy an application whose data may be half replaced. Nothing would keep a later unit from starting on it. */
export function destroyRefusal(application: string, { records }: ClusterView): RefusalFact | undefined {
  for (const record of records.backup.values()) {
    const { set, transfer } = record
    if (
      set.application !== application ||
      transfer === undefined ||
      !keepsUnitsStopped(record) ||
      isUntouched(transfer)
    )
      continue
    return { kind: 'destroys-unsafe-data', unit: set.unit, transfer: activeKindOf(transfer) }
  }
  return undefined
}

function planTransfer(
  view: ClusterView,
  policy: Policy,
  record: BackupRecord,
  asked: Asked,
): Result<Omit<Transfer, 'id' | 'sinceMs' | 'secret'>, ErrorReply> {
  const { kind, snapshot: named } = asked
  const { set, latest, lastRun, transfer: before } = record
  const { unit } = set
  const keepsStopped = keepsUnitsStopped(record)
  // A restore that cannot be canceled can be replaced, for example when its machine does not come back.
  if (isTransferring(before) && (before.phase === 'switch' || !keepsStopped))
    return refuse({ kind: 'transfer-under-way', unit, transfer: before.kind })
  if (set.places.length === 0) return refuse({ kind: 'all-data-excluded', unit })
  const foreign = findForeignWriter(view, set)
  if (foreign !== undefined) return refuse({ kind: 'backs-up-foreign-data', unit, ...foreign })
  const from = homeOfSet(view, set) ?? view.units.get(unit)?.machine
  const isHomeUp = from !== undefined && view.machines.has(from)
  if (kind === 'move') {
    if (!isHomeUp) return refuse({ kind: 'home-down', unit })
    if (keepsStopped) return refuse({ kind: 'data-incomplete', unit })
    if (asked.to === from) return refuse({ kind: 'already-there', unit, machine: from })
  }
  if (!isHomeUp && asked.to !== undefined && asked.to === from) return refuse({ kind: 'home-down', unit })
  const staysHome = kind === 'restore' && isHomeUp && (asked.to ?? from) === from
  const moved = staysHome ? ok({ to: from }) : planMove(view, policy, unit, { to: asked.to, leavesData: true })
  if (!moved.ok) return moved
  const { to } = moved.value
  if (to === undefined) return refuse({ kind: 'unit-gone', unit })
  const rival = findTransferRival(view, set, { kind, from, to })
  if (rival !== undefined) return refuse({ kind: 'data-rival', unit, machine: to, detail: rival })
  const { home, owner } = view.records
  const { foreign: peers } = splitCompanions(view, unit)
  const apart = peers.filter((peer) => (home.get(peer) ?? to) !== to)
  const tiedApplications = apart.length === 0 ? undefined : [...new Set(apart.flatMap((peer) => owner.get(peer) ?? []))]
  const isInitial = (keepsStopped && before !== undefined && isUntouched(before)) || undefined
  const needs = staysHome && !isInitial ? undefined : readMachineNeeds(view, set)
  // What the preview says about the units of other applications holds only for this machine.
  const mayChoose = needs !== undefined && peers.length === 0 && (asked.to === undefined || asked.mayChooseAnother)
  const target = { to, needs, passedOver: mayChoose ? [] : undefined }
  const common = { kind, from, ...target, isForced: asked.isForced || undefined, tiedApplications }
  if (kind === 'move') return ok({ ...common, phase: 'live' })
  const known = [latest ?? [], lastRun?.snapshots ?? []].flat().filter(({ id }) => id.startsWith(named ?? ''))
  const newest = record.mayLackSnapshots ? undefined : latest
  const snapshot = named === undefined ? newest : known[0]
  return ok({
    ...common,
    phase: 'stage',
    wanted: named ?? newest?.id,
    snapshot,
    keepsStopped: keepsStopped || undefined,
    isInitial,
    migrations: endedMigrationsOf(view, set.application),
  })
}

/** A restore only names these units. Running one again could repeat the damage that the operator wants to undo. */
function endedMigrationsOf({ units, records }: ClusterView, application: string): readonly string[] | undefined {
  const ended = [...units.values()].filter(({ ended, targetState }) => ended && targetState === 'launched')
  const own = ended.filter((unit) => {
    const { isOneshot, createsResource } = describeUnit(unit)
    return records.owner.get(unit.name) === application && isOneshot && !createsResource
  })
  return own.length === 0 ? undefined : own.map(({ name }) => name)
}

/**
 * The records that keep the new units of a revision stopped: with `apply --restore` until their data is there, and
 * otherwise until the repository has proved to have none. Store them before the revision.
 */
export async function planInitialTransfers(
  { registry, nowMs }: ApiContext,
  { application, kind }: { readonly application: string; readonly kind: 'restore' | 'survey' },
  { revision, scale }: Proposal,
  view: ClusterView,
  signal: AbortSignal,
): Promise<readonly NamedBackupRecord[]> {
  const instances = revisionInstances(revision, scale)
  // Without `Backup=`, there is no repository to wait for.
  const released = [...view.records.backup]
    .filter(([job, { set, transfer }]) => set.application === application && transfer?.isSurvey && !instances.has(job))
    .map(([job, record]) => ({ job, record: { ...record, transfer: undefined } }))
  const jobs = [...instances.values()].filter(({ name }) => isBackupJob(name))
  const isSettled = ({ name }: { readonly name: string }): boolean =>
    view.units.has(name) && !view.records.backup.get(name)?.transfer?.isSurvey
  if (kind === 'survey' && jobs.every(isSettled)) return released
  const units = Array.from(instances.values(), ({ name, text, group }) => ({
    name,
    text,
    targetState: group.targetState,
  }))
  const after = await registry.readViewWith(units, signal)
  const sinceMs = Math.floor(nowMs())
  const planned = jobs.flatMap(({ name: job, text }) => {
    const [set, secret] = [backupSetOf(after, job, application), secretOf(readOptionsOrEmpty(text))]
    const before = view.records.backup.get(job)?.transfer
    if (set === undefined || secret === undefined) return []
    if (!before?.isSurvey && set.writers.some((unit) => view.units.has(unit))) return []
    const isKept = before?.isSurvey
      ? isTransferring(before) && before.secret.sha256 === secret.sha256
      : before?.keepsStopped || hasKnownData(view, after, set)
    if (kind === 'survey' && isKept) return []
    const id = String(Math.max(sinceMs, Number(before?.id ?? 0) + 1))
    const flags = { keepsStopped: true, isInitial: true, isSurvey: kind === 'survey' || undefined } as const
    const target = kind === 'survey' ? {} : { needs: readMachineNeeds(after, set), passedOver: [] }
    return {
      job,
      record: {
        set,
        sinceMs,
        copies: [],
        transfer: { id, kind: 'restore', phase: 'stage', sinceMs, secret, ...target, ...flags } as const,
      },
    }
  })
  return [...released, ...planned]
}

/** Whether a new set takes data over from a unit that it replaces, or goes to a home whose guard expects that data. */
function hasKnownData(view: ClusterView, after: ClusterView, set: BackupSet): boolean {
  const isPredecessor = (unit: RegistryUnit): boolean =>
    view.records.owner.get(unit.name) === set.application &&
    parseFleetName(unit.name)?.instance === parseFleetName(set.unit)?.instance &&
    findSharedPlace(unit, set) !== undefined
  const home = deriveConstraints(after.units, placementFactsOf(after)).get(set.unit)?.home?.machine
  const keys = set.places.map(({ place }) => dataKey(place))
  const { entries = [] } = view.records.dataInventory.get(home ?? '') ?? {}
  // The inventory also has files that a unit has only found there, while a survey kept it from starting.
  const hasRun = view.records.unitData.get(set.unit)?.firstStart === undefined
  return (
    [...view.units.values()].some(isPredecessor) ||
    (hasRun && entries.some(({ place, hadFiles }) => hadFiles && keys.includes(dataKey(place))))
  )
}

/** The API form of a record. */
export function toBackup(job: string, record: BackupRecord): FleetBackup {
  const { set, sinceMs, latest, lastRun, reporters, copies, transfer, verification, verified, repositoryHost } = record
  const { unit, application, units, schedule, mode } = set
  const skipped = lastRun?.skipped ?? []
  const inner = set.places.flatMap(({ place, excludes }) => excludes.map((path) => `${dataName(place)}/${path}`))
  const dueAtMs = nextCalendarTime(schedule, Math.max(latest?.atMs ?? 0, sinceMs))
  return {
    ...{ unit, application, job, units: [...units], schedule, mode, latest },
    data: set.places.map(({ place }) => dataName(place)).filter((name) => !skipped.includes(name)),
    excluded: [...new Set([...set.excluded, ...inner, ...skipped])],
    snapshots: [...(lastRun?.snapshots ?? [])],
    mayLackSnapshots: record.mayLackSnapshots,
    reporters,
    lastRun: lastRun && { endedAtMs: lastRun.endedAtMs, snapshot: lastRun.snapshot, failure: lastRun.failure },
    lateAtMs: dueAtMs && nextCalendarTime(schedule, dueAtMs),
    copies,
    transfer: transfer && toTransfer(transfer),
    ...{ verified, repositoryHost, verification: verification && toVerification(verification) },
  }
}

const toTransfer = ({ secret, wanted, isForced, isInitial, needs, passedOver, trialUnits, ...shown }: Transfer) => shown

function toVerification(verification: Verification) {
  const { secret, unfit, ...shown } = verification
  return { ...shown, failure: standingFailureOf(verification) }
}
