/**
 * A DNS server for the names of a cluster. `openNameServer` answers for `cluster.internal` from a zone, and forwards all
 * other names.
 * @packageDocumentation
 */
export type { Endpoint } from './host.ts'
export { followLocalClients, followUpstreams } from './machine.ts'
export { type InheritedSockets, type NameServer, type NameServerOptions, openNameServer } from './server.ts'
export type { Zone, ZoneInstance } from './zone.ts'
export { followZoneFile, parseZoneFile, type ZoneState } from './zone-file.ts'
