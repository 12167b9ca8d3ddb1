/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */

export { checkPeerAndPacketDrops } from './inspect/check.ts'
export { planDaemonStart } from './inspect/plan-start.ts'
export { createOtherApiGuard, type OtherApiOptions } from './leases/other-api.ts'
export { removeMachineLeases } from './leases/remove-machine-leases.ts'
export { runNetworks } from './networks.ts'
