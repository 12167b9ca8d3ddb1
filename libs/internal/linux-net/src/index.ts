/**
 * Configures a Linux machine's network: links, addresses, routes, neighbours, filter rules and a UDP tunnel. The data
 * types and the diff between two states are in `@cluster/net-state`.
 * @packageDocumentation
 */
export { LinuxNetError, type LinuxNetErrorCode } from './errors.ts'
export { type FindInterfaceOptions, findExternalInterface } from './find-external-interface.ts'
export { listRuleset } from './kernel-filter.ts'
export { type IprouteAdapterOptions, openIprouteAdapter } from './open-kernel.ts'
export { probeTunnel } from './probe-tunnel.ts'
export type { ProgramExecOptions } from './run-program.ts'
export { openUdpTunnel } from './udp-tunnel/open-udp-tunnel.ts'
export { runUdpTunnelWorker } from './udp-tunnel/worker.ts'
