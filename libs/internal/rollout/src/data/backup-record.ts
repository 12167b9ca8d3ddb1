/** What the cluster stores about the backups of one set, and about its latest move or restore. */
import * as v from 'valibot'
import type { Stored } from '../facts/fact.ts'
import { backupSetSchema } from './backup-set.ts'
import {
  backupResultSchema,
  dataFailureSchema,
  machineNeedSchema,
  snapshotSchema,
  taskResultSchema,
} from './data-job.ts'

const names = v.array(v.string())
const flag = v.optional(v.literal(true))

/**
 * The phases of a transfer. A move takes `live`, `check`, `admission`, `final`, `install` and `switch`; a restore takes
 * `stage`, `admission`, `install` and `switch`. `admission` waits for the budget and for running jobs. `switch` changes
 * the home. The others are the actions of a `DataTask`.
 *
 * If the old home could run the units, `trial` then waits until the new one does. If they fail there, `inspect` compares
 * their data with what was installed, `recall` stops them and compares again, and `return` changes the home back.
 */
export const transferPhases = [
  'live',
  'check',
  'stage',
  'admission',
  'final',
  'install',
  'switch',
  'trial',
  'inspect',
  'recall',
  'return',
  'done',
  'failed',
] as const

type PhaseMeaning = {
  /** Where the units may run. `home`: wherever they are placed. */
  readonly mayRun: 'home' | 'nowhere' | 'from' | 'to'
  /** The machine that has a task. If the units may run nowhere, the task begins when they have stopped. */
  readonly taskOn?: 'from' | 'to'
  /** The units may have started on the new machine, so only a comparison of their data allows a way back. */
  readonly hasSwitched?: true
}

/** What follows from each phase. */
export const phaseMeanings: Readonly<Record<(typeof transferPhases)[number], PhaseMeaning>> = {
  live: { mayRun: 'home', taskOn: 'from' },
  check: { mayRun: 'home', taskOn: 'to' },
  stage: { mayRun: 'home', taskOn: 'to' },
  admission: { mayRun: 'home' },
  final: { mayRun: 'nowhere', taskOn: 'from' },
  install: { mayRun: 'nowhere', taskOn: 'to' },
  switch: { mayRun: 'to', hasSwitched: true },
  trial: { mayRun: 'to', hasSwitched: true },
  inspect: { mayRun: 'to', taskOn: 'to', hasSwitched: true },
  recall: { mayRun: 'nowhere', taskOn: 'to', hasSwitched: true },
  return: { mayRun: 'from', hasSwitched: true },
  done: { mayRun: 'home' },
  failed: { mayRun: 'home' },
}

/** The `SecretSet=` of the backup's service, with the version and `--only` of its secret. */
const secretSchema = v.object({ sha256: v.string(), version: v.number(), only: names })

/** What has answered at the address of a silent home: a port of the `unit`, only the `machine`, or `none`. */
export const homeAnswerSchema = v.picklist(['unit', 'machine', 'none'])

export type HomeAnswer = v.InferOutput<typeof homeAnswerSchema>

const transferSchema = v.object({
  id: v.string(),
  kind: v.picklist(['move', 'restore']),
  /** The home when it began. */
  from: v.optional(v.string()),
  /** Absent in `apply --restore` until the engine has placed the unit. */
  to: v.optional(v.string()),
  phase: v.picklist(transferPhases),
  /** When the phase began, in milliseconds since the Unix epoch. */
  sinceMs: v.number(),
  /** `restore`: the ID that the operator has given, or its beginning. Absent: the newest one in the repository. */
  wanted: v.optional(v.string()),
  /** The snapshot of the last task. */
  snapshot: v.optional(snapshotSchema),
  /** The leader grants it to `to`. */
  secret: secretSchema,
  /** What `to` must have. Absent in a restore at a home that the units have had. */
  needs: v.optional(v.array(machineNeedSchema)),
  /** Present if the operator has named no machine: those that have failed the check, after which the leader chose another. */
  passedOver: v.optional(names),
  /** The units that must run on `to`, or else the set goes back. Absent if the old home is no alternative. */
  trialUnits: v.optional(names),
  isForced: flag,
  /** `restore`: present if the home was silent when the restore began. Any other home stops the units before it changes. */
  homeAnswer: v.optional(homeAnswerSchema),
  /** The other applications that must share the machine, and whose data is not on `to`. */
  tiedApplications: v.optional(names),
  /** `restore`: the application's launched oneshots that have ended. They do not run again by themselves. */
  migrations: v.optional(names),
  /** The home has no usable data, so the units stay stopped until a restore is done, also after a failure. */
  keepsStopped: flag,
  /** `apply --restore` has asked for it, so the units may not exist yet. It is dropped after a failed `install`. */
  isInitial: flag,
  /** With `isInitial`, after a plain `apply`: `stage` only looks for snapshots. Without any, the transfer is dropped. */
  isSurvey: flag,
  failure: v.optional(dataFailureSchema),
  /** The names of the data directories that the snapshot lacks. */
  skipped: v.optional(names),
  /** The devices, named pipes and setuid bits that were not restored, in words. */
  stripped: v.optional(names),
})

/** A move with data, or a restore. */
export type Transfer = Stored<typeof transferSchema>

/** `waiting`: for the end of a transfer, or for a machine that is free. `no-machine`: only the home may run the units. */
export const verificationStates = ['waiting', 'no-machine', 'running', 'done', 'failed'] as const

const verificationSchema = v.object({
  /** A number that rises with each request, and with each start on a machine. */
  id: v.string(),
  state: v.picklist(verificationStates),
  /** When the state began, in milliseconds since the Unix epoch. */
  sinceMs: v.number(),
  /** These three are set when it starts. The leader grants the secret to the machine only while it runs. */
  machine: v.optional(v.string()),
  snapshot: v.optional(snapshotSchema),
  secret: v.optional(secretSchema),
  /** The machines that have failed for a reason of their own, such as a lack of space. */
  unfit: v.optional(names),
  /** Without `unfit`, in a verification that has not ended: that of the one before it, which stands until a success. */
  failure: v.optional(dataFailureSchema),
})

/** A check of the repository and a trial restore of the newest snapshot, on another machine than the home. */
export type Verification = Stored<typeof verificationSchema>

/** A snapshot that `machine` has restored, at `atMs`. */
export const verifiedSchema = v.object({ snapshot: snapshotSchema, machine: v.string(), atMs: v.number() })

/** The machine of the cluster that has the repository, and whether that is the set's home. */
export const repositoryHostSchema = v.object({ machine: v.string(), isHome: v.boolean() })

const secretCheckSchema = v.object({
  machine: v.string(),
  /** A staged version, which also identifies the check. */
  secret: secretSchema,
  /** The last good backup when the check began. */
  snapshot: v.optional(snapshotSchema),
  /** In milliseconds since the Unix epoch. */
  sinceMs: v.number(),
})

/** The request that a machine opens the repository with a new `restic.env`. The API stores it, and waits for the report. */
export type SecretCheck = Stored<typeof secretCheckSchema>

/** How long the API waits for the result of a `SecretCheck`. A request to set a secret has 60 s. */
export const secretCheckMs = 45_000

export const dataCopySchema = v.object({
  /**
   * `left-behind`: the data directories on a former home. `before-restore`: the data that a restore has replaced, in
   * `paths`.
   */
  kind: v.picklist(['left-behind', 'before-restore']),
  machine: v.string(),
  paths: v.optional(names),
  /** `left-behind`: its machine was silent at the restore, so nothing has stopped the units there. */
  wasSilent: flag,
  /** With `wasSilent`: a unit has gone on running on it, so it may have writes that no other copy has. */
  hasDiverged: flag,
  atMs: v.number(),
})

/** A copy of the data that no unit uses. The cluster never deletes one. */
export type DataCopy = Stored<typeof dataCopySchema>

export const backupRecordSchema = v.object({
  set: backupSetSchema,
  /** When the record was made, in milliseconds since the Unix epoch. */
  sinceMs: v.number(),
  /** The last good backup. */
  latest: v.optional(snapshotSchema),
  /**
   * The record is from a cluster backup, so the repository may have snapshots after `latest`. The next good backup ends
   * that, and so does a restore of the repository's newest snapshot.
   */
  mayLackSnapshots: flag,
  /** Another set of the application has had a good backup, such as this one under an earlier name. */
  hasRepository: flag,
  /** The last run of the backup's service. Its `snapshots` and `skipped` are those of the last good one. */
  lastRun: v.optional(backupResultSchema),
  /** The IDs of `latest` and of the snapshots of `lastRun`, by the machine that was the first to report each. */
  reporters: v.optional(v.record(v.string(), names)),
  /** The pause of a backup needs a step: the set shares a budget with others, or a job outside the set depends on it. */
  pausesInStep: flag,
  /** The invocation of the backup's service whose pause has its step. */
  admittedPause: v.optional(v.string()),
  copies: v.array(dataCopySchema),
  transfer: v.optional(transferSchema),
  /** The latest one. */
  verification: v.optional(verificationSchema),
  /** The newest verified snapshot that the repository still has. */
  verified: v.optional(verifiedSchema),
  /** As of the last good backup. Absent if the repository is outside the cluster. */
  repositoryHost: v.optional(repositoryHostSchema),
  secretCheck: v.optional(secretCheckSchema),
})

/** The stored state of one backup set, under the name of the backup's service. */
export type BackupRecord = Stored<typeof backupRecordSchema>

export const dataReportSchema = v.object({
  run: v.optional(backupResultSchema),
  /** The invocation of the backup's service that wants to stop the units, or has stopped them. */
  pause: v.optional(v.pipe(v.string(), v.maxLength(64))),
  /** A unit of the set was running on this machine, which is a former home. */
  hasDiverged: flag,
  task: v.optional(v.object({ id: v.string(), phase: v.picklist(transferPhases), result: taskResultSchema })),
  verification: v.optional(v.object({ id: v.string(), result: taskResultSchema })),
  secretCheck: v.optional(v.object({ version: v.number(), failure: v.optional(dataFailureSchema) })),
})

/** The results that an agent has for a record, and that the leader has yet to store in it. */
export type DataReport = Stored<typeof dataReportSchema>

/** Whether the repository of the set's application has existed, so that a missing one is lost, and not new. */
export const knowsRepository = ({ latest, hasRepository }: BackupRecord): boolean =>
  latest !== undefined || hasRepository === true

/** Whether a transfer is under way. */
export const isTransferring = (transfer: Transfer | undefined): transfer is Transfer =>
  transfer !== undefined && transfer.phase !== 'done' && transfer.phase !== 'failed'

/** Whether the agent of a machine must keep the units of a transfer stopped. */
export function isPausedOn(transfer: Transfer | undefined, machine: string): boolean {
  if (transfer === undefined || transfer.phase === 'done') return false
  const { mayRun } = phaseMeanings[transfer.phase]
  if (mayRun === 'to' || mayRun === 'from') return machine !== transfer[mayRun]
  return transfer.keepsStopped === true || mayRun === 'nowhere'
}

/** Whether the new machine may run the units, but may yet lose them again. It makes no backup meanwhile. */
export const isOnTrial = (transfer: Transfer | undefined): boolean =>
  transfer?.trialUnits !== undefined && phaseMeanings[transfer.phase].mayRun === 'to'

/** Whether a restore has left this machine while it was silent, and no unit has been seen running there since. */
export const mayDivergeOn = ({ copies, transfer }: BackupRecord, machine: string): boolean =>
  (transfer?.phase === 'switch' &&
    transfer.kind === 'restore' &&
    transfer.from === machine &&
    transfer.to !== machine) ||
  copies.some((copy) => copy.machine === machine && copy.wasSilent && !copy.hasDiverged)

/** The machine whose agent runs the task of the present phase; `undefined` if the phase has none. */
export function taskMachineOf(transfer: Transfer): string | undefined {
  const { taskOn } = phaseMeanings[transfer.phase]
  return taskOn && transfer[taskOn]
}

/** A verification that a machine is carrying out. */
export type RunningVerification = Verification & {
  readonly [Field in 'machine' | 'snapshot' | 'secret']: NonNullable<Verification[Field]>
}

/** The verification of a record, while it runs. */
export function runningVerificationOf(record: BackupRecord | undefined): RunningVerification | undefined {
  const { verification } = record ?? {}
  if (verification?.state !== 'running') return undefined
  const { machine, snapshot, secret } = verification
  return machine && snapshot && secret ? { ...verification, machine, snapshot, secret } : undefined
}

/** The machines that run tasks for a record now or later, each with the `restic.env` that the leader grants to it. */
export function taskSecretsOf(record: BackupRecord): readonly Pick<SecretCheck, 'machine' | 'secret'>[] {
  const { transfer, secretCheck } = record
  const ofTransfer = isTransferring(transfer)
    ? [transfer.to, transfer.kind === 'move' ? transfer.from : undefined].flatMap((machine) =>
        machine === undefined ? [] : { machine, secret: transfer.secret },
      )
    : []
  return [...ofTransfer, runningVerificationOf(record), secretCheck].filter((task) => task !== undefined)
}

/** Why no backup, move or restore begins while an application is being destroyed. */
export const destroyingRefusal = (application: string): { readonly text: string; readonly hint: string } => ({
  text: `${application} is being destroyed`,
  hint: 'its snapshots stay in the repository; to restore them, wait until the application is gone, set its secrets again, and apply it with --restore',
})
