/**
 * The same operations for a web page, over `fetch` and without Node's modules. Import further types from
 * `@cluster/fleet-ops` with `import type`.
 * @packageDocumentation
 */

export { type BrowserConnectOptions, connectFleetOps } from './connect-with-fetch.ts'
export { FleetOpsError } from './errors.ts'
export type { FleetOps } from './fleet-ops.ts'
