/**
 * A small overlay in network namespaces of this process: hosts with flanneld, containers behind them, a router with the
 * store. For tests, recorded cases and benchmarks.
 * @packageDocumentation
 */

export type { StoreKind, StoreProgram } from '../store-program.ts'
export { until } from '../until.ts'
export { type Namespace, openNamespace } from './namespace.ts'
export type { OverlayHost } from './overlay-host.ts'
export {
  addressOf,
  type HostNumber,
  hostNumbers,
  missingForOverlay,
  type OverlayLab,
  type OverlayLabOptions,
  openOverlayLab,
  overlayPrograms,
} from './overlay-lab.ts'
export { type PingAnswer, type PingCount, ping, startPings } from './ping.ts'
export { type RunningProgram, startProgram } from './running-program.ts'
export { type Datagram, probeSourceAddress } from './source-address.ts'
export { type OverlayStore, overlayStoreUrl } from './store.ts'
export { type Transfer, transfer } from './transfer.ts'
