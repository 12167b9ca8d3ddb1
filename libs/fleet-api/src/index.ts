/**
 * The fleet v1 API: its routes, its entities, and a client that works with our fleetd and with the original one.
 * `@cluster/fleet-api/browser` has the same client for a web page.
 * @packageDocumentation
 */

export type { FleetClient, FleetClientOptions, FleetLogQuery } from './client.ts'
export { type ConnectFleetOptions, connectFleet } from './connect.ts'
export { defaultConfigFile, defaultEndpoint, defaultProcessDirectory } from './defaults.ts'
export { type FleetEndpoint, parseEndpoint } from './endpoint.ts'
export { type FailedAnswer, FleetApiError, type FleetApiErrorCode, isFleetApiError, orUnsupported } from './errors.ts'
export { hasTakenOrder } from './order.ts'
export type { UnitChange } from './put-unit.ts'
export type {
  FleetAccessRules,
  FleetBrake,
  FleetCertificate,
  FleetCordon,
  FleetEngine,
  FleetLog,
  FleetLogLine,
  FleetMachine,
  FleetStore,
  FleetStoreMember,
  FleetUnit,
  FleetUnitState,
  FleetUser,
  MachineVerdict,
  MetadataChange,
  PutOutcome,
  UnitExplanation,
  UnitOrder,
  UnitReason,
  UnitReport,
  UnitStart,
  WhatIfQuestion,
  WhatIfResult,
} from './schema.ts'
export type { FleetEvent, WatchOptions } from './watch.ts'
