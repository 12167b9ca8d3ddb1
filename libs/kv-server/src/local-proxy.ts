/**
 * The proxy for local programs, as a separate entry point, so that a machine without a store loads nothing else.
 * @packageDocumentation
 */
export { type LocalProxyOptions, openLocalProxy } from './proxy/local-proxy.ts'
