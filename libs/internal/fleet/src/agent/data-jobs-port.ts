import type { BackupOrders, CopyTask, DataTask } from '@cluster/rollout'

/** The machine's means to back up and restore data. `job` is the name of a backup's service. */
export type DataJobs = {
  /** Replaces the instructions of a service atomically; `undefined` deletes them and its last result. */
  readonly writeOrders: (job: string, orders: BackupOrders | undefined) => Promise<void>
  /** The result of the service's last run since the boot, as parsed JSON; `undefined` if there is none. */
  readonly readResult: (job: string) => Promise<unknown>
  /** Measures and deletes copies of data. It needs no restic. @returns a `CopyResult` as parsed JSON */
  readonly runCopyTask: (task: CopyTask, signal: AbortSignal) => Promise<unknown>
  /** Deletes what restores have downloaded for all jobs but these, unless it has begun to replace the data. */
  readonly discardStaging: (transferringJobs: readonly string[], signal: AbortSignal) => Promise<void>
  /** Whether the service's present run wants to stop the units, or has stopped them. */
  readonly isPauseWanted: (job: string) => Promise<boolean>
  /** Whether that run has begun to stop the units. It says so before it stops the first one. */
  readonly hasPauseBegun: (job: string) => Promise<boolean>
  /**
   * Ends any task of this job that an earlier fleetd has left running, and runs this one. The signal stops it.
   * @returns a `DataTaskResult` as parsed JSON, also if the program cannot be started
   */
  readonly run: (job: string, task: DataTask, signal: AbortSignal) => Promise<unknown>
}
