/**
 * The fleet v1 API: its routes, its entities, and its clients for Node and for a web page, with logins and failover.
 * @packageDocumentation
 */

export type { TargetState } from '@cluster/scheduler'
export type { UnitOption } from '@cluster/unit-file/internal'
export {
  type ApplicationHistoryEntry,
  type ApplicationInstance,
  type ApplicationPlan,
  type ApplicationStatus,
  digestsAtOnceMax,
  fileEntries as fileEntriesSchema,
  resolversMax,
  revision as revisionSchema,
} from './application-schema.ts'
export { type BrokenTunnel, describeBrokenTunnel, findBrokenTunnels } from './broken-tunnels.ts'
export { createFetchFleetClient, type FetchFleetClientOptions } from './browser.ts'
export { createFleetClient, type FleetClient, type FleetClientOptions, type FleetLogQuery } from './client.ts'
export { type ConnectFleetOptions, type ConnectionOptions, connectFleet } from './connect.ts'
export { type ConnectWithFailoverOptions, connectWithFailover } from './connect-with-failover.ts'
export { consolePath } from './console/headers.ts'
export { type ConsoleServer, type ConsoleServerOptions, openConsoleServer } from './console/server.ts'
export { type ConsoleFile, type ConsoleSite, withConsole } from './console/site.ts'
export type { FleetDataCopy } from './copy-routes.ts'
export {
  addressLabel,
  defaultConfigFile,
  defaultEndpoint,
  defaultStateDirectory,
  defaultStoreEndpoint,
  defaultSupervisorDirectory,
  newMachineIdCommand,
  secretBytesMax,
} from './defaults.ts'
export { describeEvent, describeInterruption, eventSentence } from './describe-event.ts'
export { type FleetEndpoint, parseEndpoint } from './endpoint.ts'
export {
  FleetApiError,
  type FleetApiErrorCode,
  type FleetErrorResponse,
  isFleetApiError,
  isTransientError,
} from './errors.ts'
export { type EventFact, eventFactSchema, type MoveCause } from './event-fact.ts'
export { type EventQuery, lastTimeOf, type RecordedEvent } from './event-log-schema.ts'
export { encodeExecData, execClientMessage, execInputWindow } from './exec-routes.ts'
export type { ExecControl, ExecRequest } from './exec-session.ts'
export { canAcknowledge, failureTolerance, isQuorumUnknown } from './failure-tolerance.ts'
export { createInProcessTransport } from './handler-transport.ts'
export {
  invocationPattern,
  type LogStreamQuery,
  logMachinesMax,
  type MergedLogLine,
  type ServerLogEvent,
} from './log-routes.ts'
export type { LogStreamEvent } from './log-stream.ts'
export { type LoginToken, logIn, logOut, parseLoginToken, renderLoginToken } from './login.ts'
export type { ClusterName } from './name-routes.ts'
export { openApiDocument } from './openapi.ts'
export { hasAgentAcceptedOrder } from './order.ts'
export { decodePageToken, encodePageToken } from './page-token.ts'
export type { UnitChange } from './put-unit.ts'
export type { FleetRebalancePlan } from './rebalance-routes.ts'
export type { FleetReboot } from './reboot-routes.ts'
export { type FleetRefusal, type RefusalFact, renderRefusals } from './refusal.ts'
export { createRepeatFilter } from './repeat-filter.ts'
export { metadataChangesMax } from './request-limits.ts'
export { withRequestLog } from './request-log.ts'
export {
  defaultBodyBytesMax,
  type Route,
  type RouteInput,
  type RoutePermission,
  type RouteResponseBody,
} from './route.ts'
export { type RouteName, type Routes, routes } from './routes.ts'
export { createJobQueries, isJobRunning, type RunningJob } from './running-jobs.ts'
export {
  type AgentUnitReport,
  agentUnitReportSchema,
  type FleetAccessRules,
  type FleetAnomalies,
  type FleetAuthority,
  type FleetBackup,
  type FleetCertificate,
  type FleetClusterInfo,
  type FleetCordon,
  type FleetEngineLeader,
  type FleetHomes,
  type FleetJoinToken,
  type FleetKnownMachine,
  type FleetLog,
  type FleetLogLine,
  type FleetMachine,
  type FleetSteps,
  type FleetStoreConflict,
  type FleetStoreMember,
  type FleetStoreMembership,
  type FleetUnit,
  type FleetUnitState,
  type FleetUpdateFailure,
  type FleetUser,
  interruptionCause,
  type JobResult,
  type Leftover,
  type MachineFault,
  type MachineOverlay,
  type MachinePlacementVerdict,
  type MemoryPressure,
  type MetadataChange,
  type OneTimeUnitCommand,
  type PlacementExplanation,
  type PutUnitResult,
  type RescheduleBrakeStatus,
  toApiUnitExplanation,
  type UnitFailureReason,
  type UnitStartResult,
} from './schema.ts'
export type { FleetSecrets } from './secret-routes.ts'
export { renderError, renderServerSentEvent } from './server-codec.ts'
export { type ConnectSessionOptions, connectSession, type FleetSession, isSameCluster } from './session.ts'
export { reasonMeanings, statusMeanings, type UnitStatusKind, unitStatusKinds } from './status-meanings.ts'
export type { FleetTransport } from './transport.ts'
export {
  describeUnitStatus,
  isExecuting,
  isHealthyStatus,
  isUnitReady,
  isUnitRunning,
  statusWithoutRun,
  type UnitStatus,
  type UnitStatusInput,
  unitStatusOf,
} from './unit-status.ts'
export { type FleetUsage, usageMachinesMax } from './usage-routes.ts'
export { encodeWarningHeader, errorCodeHeader, extensionsHeader } from './warning.ts'
export type { FleetEvent, WatchCursor, WatchOptions } from './watch.ts'
export type { ServerEvent } from './watch-schema.ts'
export type { WhatIfQuestion, WhatIfResult } from './what-if-routes.ts'
export { decode as decodeWire, encode as encodeWire } from './wire.ts'
