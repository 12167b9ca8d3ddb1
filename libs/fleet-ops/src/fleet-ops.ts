/** The public interface: operations that resolve when the cluster has done the work, or reject with the reason. */

import type {
  ApplicationHistoryEntry,
  ApplicationStatus,
  FleetBackup,
  FleetDataCopy,
  FleetSecrets,
  FleetUnitState,
  MergedLogLine,
  RecordedEvent,
} from '@cluster/fleet-api'
import type { SourceProblem } from '@cluster/rollout'
import type { ApplicationFiles } from './applications/apply.ts'
import type { PreviewedPlan } from './applications/preview.ts'
import type { SecretValues } from './applications/secret-values.ts'
import type { UploadProgress } from './applications/upload-large-files.ts'
import type { DrainEvent } from './cluster/drain.ts'
import type { InventoryMachine } from './cluster/inventory.ts'
import type { RebalanceEvent } from './cluster/rebalance.ts'
import type { BackupEvent } from './data/backups.ts'
import type { DataEntry } from './data/list-data.ts'
import type { VerificationEvent } from './data/run-verification.ts'
import type { TransferEvent } from './data/transfer.ts'
import type { DrainResult } from './effects/drain.ts'
import type { RebalanceMoveOutcome } from './effects/rebalance.ts'
import type { ApplicationEvent } from './effects/rollout.ts'
import type { RestartEvent, StopEvent, SubmitEvent } from './events.ts'
import type { UnitExplanation } from './explain/explain-unit.ts'
import type { ClusterStatus } from './health/assess.ts'
import type { ClusterProblem } from './health/problem.ts'
import type { UnitHealth } from './health/unit-health.ts'
import type { Prediction } from './predict/prediction.ts'
import type { WhatIfQuestion } from './predict/what-if.ts'
import type { UnitWithStates } from './wait/unit-status.ts'

/** The progress of an operation on units or machines. */
export type FleetOpsEvent = SubmitEvent | RestartEvent | StopEvent | DrainEvent

/** The options of a method that does not wait. */
export type ReadOptions = {
  /** Cancels the call with `fleet-ops/aborted`. Changes that were already sent stay in effect. */
  readonly signal?: AbortSignal | undefined
}

/** The options of a method that waits for the cluster. */
export type CallOptions<Event = FleetOpsEvent> = ReadOptions & {
  /** Limit of each wait, in milliseconds. Default: 5 minutes, and none while data is copied; `Infinity` for none. */
  readonly timeoutMs?: number | undefined
  /** Receives the progress. */
  readonly onEvent?: ((event: Event) => void) | undefined
}

type Forcible = {
  /** Go on although an instance fits on no machine, or instances are unavailable already. It ends running jobs. */
  readonly isForced?: boolean | undefined
}

type BackupPasswordOption = {
  /** Confirms that the caller has a copy of the secret `restic.env`, without which the backups cannot be read. */
  readonly hasBackupPassword?: boolean | undefined
}

/** The options of `diff`. All flags default to false. */
export type DiffOptions = ReadOptions &
  Forcible & {
    /** With the path of a directory: further directories, whose files and drop-ins are laid over it in this order. */
    readonly overlays?: readonly string[] | undefined
    /** New values of up to 64 secrets, by name. They take effect with the revision, or not at all. */
    readonly secrets?: SecretValues | undefined
    /** Remove the units that the files no longer have. Without it, such an `apply` is refused. */
    readonly mayPrune?: boolean | undefined
    /** Pull each image tag, and update the units whose tag has moved. */
    readonly isPull?: boolean | undefined
    /** Restart all instances, also those that have not changed. */
    readonly isRestart?: boolean | undefined
    /** Start the new units that have `Backup=` with the data of their newest snapshots. */
    readonly isRestore?: boolean | undefined
    /** Accept files that have failed before. */
    readonly isRetry?: boolean | undefined
  }

/** The options of `apply`. */
export type ApplyOptions = DiffOptions &
  CallOptions<ApplicationEvent> & {
    /** Called after each part of a file above 1 MiB. */
    readonly onUpload?: ((progress: UploadProgress) => void) | undefined
  }

/** The options of `scale`. */
export type ScaleOptions = CallOptions<ApplicationEvent> & Forcible

/** The options of `rollback`. */
export type RollbackOptions = ScaleOptions & {
  /** The number of the revision to return to. Default: the previous successful one. */
  readonly to?: number | undefined
  /** The units and templates with data that go back too. The others with data keep their version. */
  readonly downgrade?: readonly string[] | undefined
}

/** The options of `destroy`. */
export type DestroyOptions = CallOptions<ApplicationEvent> &
  BackupPasswordOption & {
    /** Destroy an application although a restore has left its data incomplete. */
    readonly isForced?: boolean | undefined
    /** Afterwards delete the application's data on all machines, as `removeData` does. Its snapshots stay. */
    readonly removesData?: boolean | undefined
  }

/** The options of `setSecrets`. */
export type SecretOptions = ScaleOptions &
  BackupPasswordOption & {
    /** Only machines with these labels, each as `KEY=VALUE`, get the values. Default: as for the earlier values. */
    readonly only?: readonly string[] | undefined
  }

/** The options of `drain`. */
export type DrainOptions = CallOptions &
  Forcible & {
    /** Sticky units with `Backup=` leave too, with their data. */
    readonly movesData?: boolean | undefined
  }

/** The options of `restore` and `moveWithData`. Only a forced restore leaves a silent home whose address answers. */
export type TransferOptions = CallOptions<TransferEvent> &
  Forcible & {
    /** The machine. Default: for a restore the unit's home, if it is up; otherwise the best other machine. */
    readonly to?: string | undefined
  }

/** The options of `events` and `followEvents`. */
export type EventOptions = ReadOptions & {
  /** Only what concerns this machine. */
  readonly machine?: string | undefined
  /** Leave out what is older than this time, in milliseconds since the Unix epoch. */
  readonly sinceMs?: number | undefined
}

/** A part of a log that cannot be read, and why. */
export type LogGap = { readonly machineId: string | undefined; readonly message: string }

/** The options of `followLogs`. */
export type FollowLogOptions = EventOptions & {
  /** Only this many of the last lines; `Infinity` for all. Default: 1000 for `logs`, and 10 for `followLogs`. */
  readonly lines?: number | undefined
  /** Only lines with this text. Case matters only if it has a capital letter. */
  readonly grep?: string | undefined
  /** Only lines of this syslog priority or a worse one: 3 is `err`, 4 `warning`, 6 `info`. */
  readonly priority?: number | undefined
  /** Called for each machine whose lines are missing. Without it, `logs` rejects with `fleet-ops/incomplete-log`. */
  readonly onGap?: ((gap: LogGap) => void) | undefined
}

/** The options of `logs`. */
export type LogOptions = FollowLogOptions & {
  /** Leave out lines that are newer than this time, in milliseconds since the Unix epoch. */
  readonly untilMs?: number | undefined
  /** For an application: the output of the run that has failed this revision, by default all of it. */
  readonly revision?: number | undefined
}

/** An application: its `name`, its `health`, the `state` of its last update, and its `groups`, one for each unit or template. */
export type Application = ApplicationStatus & {
  /** The number of the revision that the instances are meant to run. After an automatic rollback, the earlier one. */
  readonly revision: number
  /** The number of instances that are ready. */
  readonly ready: number
  /** The number of all instances, without the spares of an update. */
  readonly size: number
}

/** An application with the verdict of `fleetctl status NAME/`. */
export type ApplicationWithHealth = Application & {
  /** False if it is degraded or was stopped, if its last update has failed or is stuck, or if there is a problem. */
  readonly isHealthy: boolean
  /** Those of its backups, jobs and large files. */
  readonly problems: readonly ClusterProblem[]
}

/** What `apply` would do: `groups` has the `change` of each instance, and `refusals` the reasons against it. */
export type Plan = PreviewedPlan & {
  /** Whether `apply` would change anything. */
  readonly hasDifferences: boolean
  /** The linter's warnings about the files. */
  readonly warnings: readonly SourceProblem[]
}

/** A secret without its value: its `application`, `name` and `version`, and the `units` that use it. */
export type Secret = FleetSecrets['secrets'][number]

/** A backup in the repository: its `id`, and its time `atMs` in milliseconds since the Unix epoch. */
export type BackupSnapshot = NonNullable<FleetBackup['latest']>

/** A change whose effect `whatIf` predicts: machines are drained, lost or added, units are removed, or several of these. */
export type WhatIfChange = Exclude<WhatIfQuestion, { kind: 'lose-sets' | 'add' | 'edit' }>

/** What to wait for. `running`: the current unit file has started. `stopped`: no machine runs it. Or a predicate. */
export type WaitCondition = 'running' | 'stopped' | ((status: UnitWithStates) => boolean)

/**
 * The operations of fleetctl as promises. A name is a unit (`web@1`, with `.service` by default), a template (`web@`), a
 * pattern (`web-*`) or an application (`shop/`, or `shop` if no unit has that name). A machine is given by its host name,
 * address, ID or a prefix of its ID.
 *
 * Every method rejects with a `FleetOpsError`. Any of them can have the codes `fleet-ops/invalid-argument`, `not-found`,
 * `refused`, `unauthorized`, `unavailable` and `aborted`, and those that wait also `timeout` and `withdrawn`.
 */
export type FleetOps = {
  /**
   * Deploys or updates an application. Resolves when the update is done, or paused for a canary.
   *
   * @param files the contents of the files by relative path; in Node also the path of a directory or a Compose file
   * @throws FleetOpsError `fleet-ops/invalid-unit` or `fleet-ops/refused` if nothing was changed;
   * `fleet-ops/rolled-back` or `fleet-ops/halted` if an instance failed; `fleet-ops/backup-failed` if the update is done,
   * but the first backup of a unit with `Backup=` has failed
   */
  readonly apply: (name: string, files: ApplicationFiles | string, options?: ApplyOptions) => Promise<Application>
  /** What `apply` would do. It changes nothing. @throws FleetOpsError `fleet-ops/invalid-unit` */
  readonly diff: (name: string, files: ApplicationFiles | string, options?: DiffOptions) => Promise<Plan>
  /** Makes a new revision with the files of an earlier one. Resolves and rejects as `apply` does. */
  readonly rollback: (name: string, options?: RollbackOptions) => Promise<Application>
  /** Continues an update that is paused for its canary. Resolves and rejects as `apply` does. */
  readonly promote: (name: string, options?: CallOptions<ApplicationEvent>) => Promise<Application>
  /**
   * Sets the number of instances of a template with `Replicas=`. Resolves when the new ones are ready, or the surplus ones
   * have stopped.
   *
   * @param name the template, or an application that has only one
   * @throws FleetOpsError `fleet-ops/start-failed`, `fleet-ops/stop-failed` or `fleet-ops/ambiguous-name`
   */
  readonly scale: (name: string, count: number, options?: ScaleOptions) => Promise<Application>
  /**
   * Removes units, or an application with its history and secrets. Resolves when the units have stopped. Data stays,
   * except with `removesData`.
   * @throws FleetOpsError `fleet-ops/stop-failed` or `fleet-ops/data-kept`
   */
  readonly destroy: (name: string, options?: DestroyOptions) => Promise<void>
  /** All applications. Their groups have no `instances`; `getApplication` has them. */
  readonly listApplications: (options?: ReadOptions) => Promise<readonly Application[]>
  /** One application, with its instances and its health. */
  readonly getApplication: (name: string, options?: ReadOptions) => Promise<ApplicationWithHealth>
  /** The last 20 revisions of an application, oldest first. */
  readonly history: (name: string, options?: ReadOptions) => Promise<readonly ApplicationHistoryEntry[]>

  /** Stores a unit or a template without starting it. Replaces a stored text only while the unit is inactive. */
  readonly submit: (name: string, text: string, options?: CallOptions) => Promise<void>
  /**
   * Stores or replaces the unit, and resolves when that text runs or, for a oneshot, has exited successfully. Without
   * `text`, starts the stored units, or a new instance of the stored template. Resolves to the state on each machine.
   * @throws FleetOpsError `fleet-ops/invalid-unit`, `fleet-ops/unschedulable` or `fleet-ops/start-failed`
   */
  readonly start: (name: string, text?: string, options?: CallOptions) => Promise<readonly FleetUnitState[]>
  /** Resolves when no machine runs the units. They stay loaded. @throws FleetOpsError `fleet-ops/stop-failed` */
  readonly stop: (name: string, options?: CallOptions) => Promise<void>
  /** Restarts units a few at a time, and resolves when all run again. @throws FleetOpsError `fleet-ops/start-failed` */
  readonly restart: (name: string, options?: CallOptions) => Promise<readonly FleetUnitState[]>
  /** Waits without changing anything, for example for a unit that another client starts. */
  readonly waitFor: (name: string, condition: WaitCondition, options?: CallOptions) => Promise<void>
  /** The status of all units, or of those that `name` stands for, if any: one entry for each unit and machine. */
  readonly listUnits: (name?: string, options?: ReadOptions) => Promise<readonly UnitHealth[]>
  /** Explains where a stored unit runs, or why it cannot be scheduled and which changes would help. */
  readonly why: (name: string, options?: ReadOptions) => Promise<UnitExplanation>

  /** The last lines of units from all their machines, oldest first. @throws FleetOpsError `fleet-ops/incomplete-log` */
  readonly logs: (name: string, options?: LogOptions) => Promise<readonly MergedLogLine[]>
  /** Yields the last lines and then each new one, until `signal` fires. It follows instances that move, and reconnects. */
  readonly followLogs: (name: string, options?: FollowLogOptions) => AsyncIterable<MergedLogLine>
  /** The events of the cluster, or of `name`, oldest first. The cluster keeps 40 events of each subject. */
  readonly events: (name?: string, options?: EventOptions) => Promise<readonly RecordedEvent[]>
  /** Yields the stored events and then each new one, until `signal` fires. It waits through an outage. */
  readonly followEvents: (name?: string, options?: EventOptions) => AsyncIterable<RecordedEvent>

  /** Creates the cluster's key for secrets, once. Keep the result outside the cluster: a restore needs it. */
  readonly createSecretKey: (options?: ReadOptions) => Promise<string>
  /**
   * Stores up to 16 values of 90 KiB in all, also before the first `apply`, and updates the units that use them. Rejects
   * as `apply` does; after a rollback the earlier values hold again.
   */
  readonly setSecrets: (application: string, values: SecretValues, options?: SecretOptions) => Promise<void>
  /** The secrets of one application, or of all. No method returns a value. */
  readonly listSecrets: (application?: string, options?: ReadOptions) => Promise<readonly Secret[]>
  /** Deletes a secret that no unit uses. */
  readonly removeSecret: (
    application: string,
    name: string,
    options?: ReadOptions & BackupPasswordOption,
  ) => Promise<void>

  /** The health of the store, the machines and the units. `problems` is empty if nothing needs attention. */
  readonly status: (options?: ReadOptions) => Promise<ClusterStatus>
  /** All machines, also those that are down. */
  readonly listMachines: (options?: ReadOptions) => Promise<readonly InventoryMachine[]>
  /** Keeps new units off machines. */
  readonly cordon: (machines: string | readonly string[], options?: ReadOptions) => Promise<void>
  /** Ends a cordon or a drain. Units do not move back by themselves; see `rebalance`. */
  readonly uncordon: (machines: string | readonly string[], options?: ReadOptions) => Promise<void>
  /** Cordons machines and moves their units away. Those that cannot leave are in `staying`, so check `isDone`. */
  readonly drain: (machines: string | readonly string[], options?: DrainOptions) => Promise<DrainResult>
  /** Evens out the load with at most `maxMoves` moves (default 5), and resolves to the outcome of each. */
  readonly rebalance: (
    options?: CallOptions<RebalanceEvent> & { readonly maxMoves?: number | undefined },
  ) => Promise<readonly RebalanceMoveOutcome[]>
  /** Predicts what a change would cause, without making it. Check `isSafe`. */
  readonly whatIf: (question: WhatIfChange, options?: ReadOptions) => Promise<Prediction>

  /** Every volume and directory in which units keep data, with its machine and its backup. */
  readonly listData: (options?: ReadOptions) => Promise<readonly DataEntry[]>
  /** The copies that no unit uses, each with its `machineId`, `path` and `bytes`. `name` may be a destroyed one. */
  readonly listUnusedData: (name?: string, options?: ReadOptions) => Promise<readonly FleetDataCopy[]>
  /**
   * Deletes the copies of `listUnusedData`, on `machine` or on all, and resolves to them. It needs the right `manage`.
   * A copy on a unit's former home is deleted only if `machine` names that machine.
   * @throws FleetOpsError `fleet-ops/data-kept` if one stays; the others are deleted
   */
  readonly removeData: (
    name: string,
    options?: ReadOptions & { readonly machine?: string | undefined },
  ) => Promise<readonly FleetDataCopy[]>
  /** Backs up a unit with `Backup=` now. @throws FleetOpsError `fleet-ops/backup-failed` */
  readonly backUp: (name: string, options?: CallOptions<BackupEvent>) => Promise<BackupSnapshot>
  /**
   * Has another machine check the repository of a unit, and restore its newest snapshot into a scratch directory.
   * @throws FleetOpsError `fleet-ops/verification-failed`, also if no other machine may run the unit
   */
  readonly verifyBackup: (name: string, options?: CallOptions<VerificationEvent>) => Promise<BackupSnapshot>
  /**
   * Starts a unit with the data of a snapshot, by default the last good one. Resolves when the unit is ready.
   * @throws FleetOpsError `fleet-ops/transfer-failed` or `fleet-ops/start-failed`
   */
  readonly restore: (
    name: string,
    options?: TransferOptions & { readonly snapshot?: string | undefined },
  ) => Promise<FleetBackup>
  /** Moves a unit with `Backup=` and its data. Resolves and rejects as `restore` does. */
  readonly moveWithData: (name: string, options?: TransferOptions) => Promise<FleetBackup>
}
