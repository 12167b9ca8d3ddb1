/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */

export { renderIpBatchLine } from './command.ts'
export { desiredFirewallRules } from './filter.ts'
export type { RouteLookup } from './kernel.ts'
export { SimulatedNetworkStack } from './model-network.ts'
export { adoptedRoutes, routeProtocol } from './ownership.ts'
export { KernelChangeCoalescer } from './pending-change.ts'
