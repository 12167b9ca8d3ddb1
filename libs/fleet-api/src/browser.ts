/**
 * The fleet v1 API for a web page: the same client over `fetch`, with nothing of Node's.
 * @packageDocumentation
 */
import { createFleetClient, type FleetClient, type FleetClientOptions } from './client.ts'
import { FleetApiError } from './errors.ts'
import { decodeWarnings } from './warning.ts'

export type { FleetClient, FleetClientOptions, FleetLogQuery, PutOutcome, UnitChange } from './client.ts'
export { FleetApiError, type FleetApiErrorCode, isFleetApiError } from './errors.ts'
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
  UnitExplanation,
  UnitOrder,
  UnitReason,
  UnitReport,
} from './schema.ts'

export type FetchFleetOptions = FleetClientOptions & {
  /** Where fleetd listens: `http://10.0.0.1:49153`. Default: where the page comes from. */
  readonly url?: string | undefined
  readonly fetch?: typeof globalThis.fetch | undefined
}

/** A client of the daemon. Nothing is sent before the first call; a signal is the only limit to a wait. */
export function fetchFleet({ url = '', fetch = globalThis.fetch, ...options }: FetchFleetOptions = {}): FleetClient {
  const base = url.replace(/\/+$/, '')
  const endpoint = base === '' ? 'the server of this page' : base
  return createFleetClient(
    endpoint,
    async ({ method, path, body = null, signal = null }) => {
      try {
        const headers: Record<string, string> = body === null ? {} : { 'Content-Type': 'application/json' }
        const answer = await fetch(`${base}${path}`, { method, headers, body, signal })
        const warnings = decodeWarnings(answer.headers.get('Warning') ?? '')
        return { status: answer.status, body: await answer.text(), warnings }
      } catch (cause) {
        if (signal?.aborted === true) {
          throw new FleetApiError('fleet-api/aborted', `the request to ${endpoint} was given up`, { cause })
        }
        const hint = 'check that fleetd listens there; it answers no pages of other sites'
        throw new FleetApiError('fleet-api/unreachable', `fleetd cannot be reached at ${endpoint}`, { hint, cause })
      }
    },
    options,
  )
}
