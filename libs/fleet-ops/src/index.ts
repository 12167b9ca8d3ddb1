/**
 * Operate a fleet cluster from a Node program. Begin with `connectFleetOps()`: its methods are the commands of fleetctl,
 * and resolve when the cluster has done the work, or reject with a `FleetOpsError` that has the cause. A web page imports
 * `@cluster/fleet-ops/browser`.
 * @packageDocumentation
 */

export type {
  ApplicationHistoryEntry,
  ApplicationInstance,
  FleetBackup,
  FleetDataCopy as DataCopy,
  FleetRefusal,
  FleetUnitState,
  MergedLogLine as LogLine,
  RecordedEvent as ClusterEvent,
} from '@cluster/fleet-api'
export type { SourceProblem } from '@cluster/rollout'
export type { ApplicationFiles } from './applications/apply.ts'
export type { SecretValues } from './applications/secret-values.ts'
export type { InventoryMachine as Machine } from './cluster/inventory.ts'
export type { DataEntry } from './data/list-data.ts'
export type { DrainResult } from './effects/drain.ts'
export type { RebalanceMoveOutcome } from './effects/rebalance.ts'
export type { ApplicationEvent } from './effects/rollout.ts'
export { type FailureReason, FleetOpsError, type FleetOpsErrorCode } from './errors.ts'
export type { UnitExplanation } from './explain/explain-unit.ts'
export type {
  Application,
  ApplicationWithHealth,
  ApplyOptions,
  BackupSnapshot,
  CallOptions,
  DestroyOptions,
  DiffOptions,
  DrainOptions,
  EventOptions,
  FleetOps,
  FleetOpsEvent,
  FollowLogOptions,
  LogGap,
  LogOptions,
  Plan,
  ReadOptions,
  RollbackOptions,
  ScaleOptions,
  Secret,
  SecretOptions,
  TransferOptions,
  WaitCondition,
  WhatIfChange,
} from './fleet-ops.ts'
export type { ClusterStatus } from './health/assess.ts'
export type { ClusterProblem } from './health/problem.ts'
export type { UnitHealth } from './health/unit-health.ts'
export { type ConnectedFleetOps, type ConnectOptions, connectFleetOps } from './node/connect-fleet-ops.ts'
export type { Prediction } from './predict/prediction.ts'
