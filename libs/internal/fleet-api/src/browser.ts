/**
 * The fleet v1 API for a web page: the same client over `fetch`, without Node's modules.
 * @packageDocumentation
 */
import { createFleetClient, type FleetClient, type FleetClientOptions } from './client.ts'
import { FleetApiError } from './errors.ts'
import { decodeWarningHeader, errorCodeHeader } from './warning.ts'

export type { TargetState } from '@cluster/scheduler'
export type { UnitOption } from '@cluster/unit-file'
export type {
  ApplicationHistoryEntry,
  ApplicationInstance,
  ApplicationPlan,
  ApplicationStatus,
} from './application-schema.ts'
export type { FleetClient, FleetClientOptions, FleetLogQuery } from './client.ts'
export {
  FleetApiError,
  type FleetApiErrorCode,
  type FleetErrorResponse,
  isFleetApiError,
  isTransientError,
} from './errors.ts'
export type { EventFact, MoveCause } from './event-fact.ts'
export type { EventQuery, RecordedEvent } from './event-log-schema.ts'
export type { ClusterName } from './name-routes.ts'
export { hasAgentAcceptedOrder } from './order.ts'
export type { UnitChange } from './put-unit.ts'
export type { FleetRebalancePlan } from './rebalance-routes.ts'
export type { FleetReboot } from './reboot-routes.ts'
export { type FleetRefusal, renderRefusals } from './refusal.ts'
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
export type { FleetEvent, WatchCursor, WatchOptions } from './watch.ts'
export type { WhatIfQuestion, WhatIfResult } from './what-if-routes.ts'

/** The options of `createFetchFleetClient`. `fetch` replaces the global one, for example to add headers. */
export type FetchFleetClientOptions = FleetClientOptions & {
  /** The URL of fleetd: `http://10.0.0.1:49153`. Default: the page's origin. */
  readonly url?: string | undefined
  readonly fetch?: typeof globalThis.fetch | undefined
}

/** Creates a client. It sends nothing before the first call, and has no timeout: pass a signal to limit a wait. */
export function createFetchFleetClient({
  url = '',
  fetch = globalThis.fetch,
  ...options
}: FetchFleetClientOptions = {}): FleetClient {
  const base = url.replace(/\/+$/, '')
  const endpoint = base === '' ? 'the server of this page' : base
  const asApiError = (cause: unknown, signal: AbortSignal | null): FleetApiError => {
    if (signal?.aborted === true) {
      return new FleetApiError('fleet-api/aborted', `the request to ${endpoint} was given up`, { cause })
    }
    const hint = 'check that fleetd listens there; it answers no pages of other sites'
    return new FleetApiError('fleet-api/unreachable', `fleetd cannot be reached at ${endpoint}`, { hint, cause })
  }
  // Safari cannot iterate a ReadableStream with `for await`.
  async function* chunksOf(body: ReadableStream<Uint8Array>, signal: AbortSignal | null): AsyncGenerator<Uint8Array> {
    const reader = body.getReader()
    try {
      for (let read = await reader.read(); !read.done; read = await reader.read()) yield read.value
    } catch (cause) {
      throw asApiError(cause, signal)
    }
  }
  return createFleetClient(
    endpoint,
    async ({ method, path, headers = {}, body = null, isStream = false, signal = null }) => {
      try {
        const answer = await fetch(`${base}${path}`, { method, headers, body, signal })
        const warnings = decodeWarningHeader(answer.headers.get('Warning') ?? '')
        if (isStream && answer.status === 200 && answer.body !== null) {
          return { status: 200, body: '', stream: chunksOf(answer.body, signal), warnings }
        }
        return {
          status: answer.status,
          body: await answer.text(),
          warnings,
          errorCode: answer.headers.get(errorCodeHeader) ?? undefined,
        }
      } catch (cause) {
        throw asApiError(cause, signal)
      }
    },
    options,
  )
}
export type { ExecControl, ExecRequest } from './exec-session.ts'
export { canAcknowledge, failureTolerance, isQuorumUnknown } from './failure-tolerance.ts'
export type { LogStreamQuery, MergedLogLine } from './log-routes.ts'
export type { LogStreamEvent } from './log-stream.ts'
export type { FleetUsage } from './usage-routes.ts'
