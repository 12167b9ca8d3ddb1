/** The way in for a web page. */

import { createFetchFleetClient } from '@cluster/fleet-api'
import { browserConnectParameters, checkArguments } from './arguments.ts'
import { createFleetOps } from './create-fleet-ops.ts'
import type { FleetOps } from './fleet-ops.ts'

/** The options of `connectFleetOps` in a web page. */
export type BrowserConnectOptions = {
  /** The URL below which `/fleet/v1` is served. Default: the page's origin. fleetd answers no pages of other origins. */
  readonly endpoint?: string | undefined
  /** Replaces the global `fetch`, for example to add an `Authorization` header. */
  readonly fetch?: typeof globalThis.fetch | undefined
  /** Receives fleetd's warnings, for example that rescheduling is paused. */
  readonly onWarning?: ((text: string) => void) | undefined
}

/**
 * The operations over `fetch`. There is nothing to close, and a request has no timeout: pass a `signal` to limit it.
 *
 * @throws FleetOpsError `fleet-ops/invalid-argument`
 */
export async function connectFleetOps(options: BrowserConnectOptions = {}): Promise<FleetOps> {
  checkArguments('connectFleetOps', browserConnectParameters, [options])
  const { endpoint: url, ...others } = options
  return createFleetOps(createFetchFleetClient({ ...others, url }))
}
