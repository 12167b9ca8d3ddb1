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
