/**
 * The fleet v1 API: its routes, its entities, and a client that works with our fleetd and with the original one.
 * `@cluster/fleet-api/browser` has the same client for a web page.
 * @packageDocumentation
 */
export type { FleetClient, FleetClientOptions, FleetLogQuery } from './client.ts'
export { type ConnectFleetOptions, connectFleet } from './connect.ts'
export { type FailedAnswer, FleetApiError, type FleetApiErrorCode, isFleetApiError } from './errors.ts'
export type { UnitChange } from './put-unit.ts'
export {
  type FleetAccessRules,
  type FleetBrake,
  type FleetCertificate,
  type FleetCordon,
  type FleetEngine,
  type FleetLog,
  type FleetLogLine,
  type FleetMachine,
  type FleetStore,
  type FleetStoreMember,
  type FleetUnit,
  type FleetUnitState,
  type FleetUser,
  hasTakenOrder,
  type MachineVerdict,
  type MetadataChange,
  type PutOutcome,
  type UnitExplanation,
  type UnitOrder,
  type UnitReason,
  type UnitReport,
  type UnitStart,
  type WhatIfQuestion,
  type WhatIfResult,
} from './schema.ts'
export type { FleetEvent, WatchOptions } from './watch.ts'

// For sibling packages: a client over a custom transport, and the server's side of the contract.

export { createFleetClient } from './client.ts'
export { type FleetEndpoint, parseEndpoint } from './endpoint.ts'
export { handlerTransport } from './handler-transport.ts'
export { openApiDocument } from './openapi.ts'
export { decodePageToken, encodePageToken } from './page-token.ts'
export type { InputOf, ReplyOf, Right, Route } from './route.ts'
export { type RouteName, type Routes, routes } from './routes.ts'
export { explanationOf, type ServerEvent } from './schema.ts'
export { decodeReport, encodeReport, renderError, renderEvent } from './server-codec.ts'
export type { FleetTransport } from './transport.ts'
export { encodeWarning } from './warning.ts'
export { decode as decodeWire, encode as encodeWire } from './wire.ts'
