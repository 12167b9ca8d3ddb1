/**
 * The fleet v1 API: its routes, its entities, and its client.
 * `@cluster/fleet-api/browser` has the same client for a web page, and `@cluster/fleet-api/remote` adds logins and
 * failover.
 * @packageDocumentation
 */

export type { TargetState } from '@cluster/scheduler'
export type { UnitOption } from '@cluster/unit-file'
export type {
  ApplicationHistoryEntry,
  ApplicationInstance,
  ApplicationPlan,
  ApplicationStatus,
} from './application-schema.ts'
export type { FleetClient, FleetClientOptions, FleetLogQuery } from './client.ts'
export { type ConnectFleetOptions, type ConnectionOptions, connectFleet } from './connect.ts'
export { defaultEndpoint } from './defaults.ts'
export { type FleetEndpoint, parseEndpoint } from './endpoint.ts'
export {
  FleetApiError,
  type FleetApiErrorCode,
  type FleetErrorResponse,
  isFleetApiError,
  isTransientError,
} from './errors.ts'
export type { EventFact, MoveCause } from './event-fact.ts'
export type { EventQuery, RecordedEvent } from './event-log-schema.ts'
export type { ExecControl, ExecRequest } from './exec-session.ts'
export { canAcknowledge, failureTolerance, isQuorumUnknown } from './failure-tolerance.ts'
export type { LogStreamQuery, MergedLogLine } from './log-routes.ts'
export type { LogStreamEvent } from './log-stream.ts'
export type { ClusterName } from './name-routes.ts'
export { hasAgentAcceptedOrder } from './order.ts'
export type { UnitChange } from './put-unit.ts'
export type { FleetRebalancePlan } from './rebalance-routes.ts'
export type { FleetReboot } from './reboot-routes.ts'
export type { FleetRefusal } from './refusal.ts'
export type {
  AgentUnitReport,
  FleetAccessRules,
  FleetAnomalies,
  FleetAuthority,
  FleetBackup,
  FleetCertificate,
  FleetClusterInfo,
  FleetCordon,
  FleetEngineLeader,
  FleetHomes,
  FleetJoinToken,
  FleetKnownMachine,
  FleetLog,
  FleetLogLine,
  FleetMachine,
  FleetSteps,
  FleetStoreConflict,
  FleetStoreMember,
  FleetStoreMembership,
  FleetUnit,
  FleetUnitState,
  FleetUpdateFailure,
  FleetUser,
  JobResult,
  MachinePlacementVerdict,
  MetadataChange,
  OneTimeUnitCommand,
  PlacementExplanation,
  PutUnitResult,
  RescheduleBrakeStatus,
  UnitFailureReason,
  UnitStartResult,
} from './schema.ts'
export type { FleetSecrets } from './secret-routes.ts'
export {
  describeUnitStatus,
  isHealthyStatus,
  isUnitReady,
  isUnitRunning,
  statusWithoutRun,
  type UnitStatus,
  type UnitStatusInput,
  type UnitStatusKind,
  unitStatusKinds,
  unitStatusOf,
} from './unit-status.ts'
export type { FleetUsage } from './usage-routes.ts'
export type { FleetEvent, WatchCursor, WatchOptions } from './watch.ts'
export type { WhatIfQuestion, WhatIfResult } from './what-if-routes.ts'
