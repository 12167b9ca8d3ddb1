/**
 * flanneld as a library: leases a subnet for this machine from a store, and keeps the kernel's routes to all other
 * machines up to date. It works with any `Kv` and any `Kernel`.
 * @packageDocumentation
 */

export { FlannelError, type FlannelErrorCode } from './errors.ts'
export type { LogMessageOverrides } from './events.ts'
export type { ExternalInterface, ExternalInterfaceFinder } from './external.ts'
export { createFlannel, type Flannel, type FlannelExitReason } from './flannel.ts'
export { checkPeer, checkPeerAndPacketDrops, type PathCheckStep, type PeerCheckReport } from './inspect/check.ts'
export { type CleanupOptions, type CleanupReport, removeOverlay } from './inspect/cleanup.ts'
export { type KernelChangePlan, type OverlaySnapshot, planKernelChanges } from './inspect/overlay.ts'
export { planDaemonStart } from './inspect/plan-start.ts'
export type { ReadOverlayOptions } from './inspect/read-network.ts'
export { readOverlay } from './inspect/read-overlay.ts'
export { readStatus } from './inspect/read-status.ts'
export type { FlannelStatus, PeerStatus } from './inspect/status.ts'
export { createOtherApiGuard, type OtherApiOptions } from './leases/other-api.ts'
export { removeMachineLeases } from './leases/remove-machine-leases.ts'
export { runNetworks } from './networks.ts'
export type { FlannelConfig, FlannelOptions } from './options.ts'
export { createMemorySubnetFile, type SubnetFile } from './subnet-file.ts'
