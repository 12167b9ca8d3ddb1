/**
 * For sibling packages: the server's side of the contract, and a client over a custom transport. It runs in a browser
 * too. These names may change in any release.
 * @packageDocumentation
 */

export {
  digestsAtOnceMax,
  fileEntries as fileEntriesSchema,
  resolversMax,
  revision as revisionSchema,
} from './application-schema.ts'
export { createFleetClient } from './client.ts'
export {
  addressLabel,
  defaultConfigFile,
  defaultStateDirectory,
  defaultStoreEndpoint,
  defaultSupervisorDirectory,
  newMachineIdCommand,
  secretBytesMax,
} from './defaults.ts'
export { describeEvent, describeInterruption, eventSentence } from './describe-event.ts'
export { eventFactSchema } from './event-fact.ts'
export { lastTimeOf } from './event-log-schema.ts'
export { encodeExecData, execClientMessage, execInputWindow } from './exec-routes.ts'
export { createInProcessTransport } from './handler-transport.ts'
export { invocationPattern, logMachinesMax, type ServerLogEvent } from './log-routes.ts'
export { openApiDocument } from './openapi.ts'
export { decodePageToken, encodePageToken } from './page-token.ts'
export { type RefusalFact, renderRefusals } from './refusal.ts'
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
export { agentUnitReportSchema, interruptionCause, toApiUnitExplanation } from './schema.ts'
export { renderError, renderServerSentEvent } from './server-codec.ts'
export type { FleetTransport } from './transport.ts'
export { isExecuting, isOneshot, isPlainOneshot } from './unit-status.ts'
export { usageMachinesMax } from './usage-routes.ts'
export { encodeWarningHeader, errorCodeHeader, extensionsHeader } from './warning.ts'
export type { ServerEvent } from './watch-schema.ts'
export { decode as decodeWire, encode as encodeWire } from './wire.ts'
