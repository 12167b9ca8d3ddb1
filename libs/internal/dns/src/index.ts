/**
 * A DNS server for the names of a cluster. `openNameServer` answers for `cluster.internal` from a zone, and forwards all
 * other names.
 * @packageDocumentation
 */

export {
  chooseUpstreams,
  type Endpoint,
  isResolvedStub,
  type NameServerStatus,
  nameServerName,
  parseNameServers,
  resolvConfPath,
  resolvedUplinkConfPath,
  resolvesClusterNames,
  statusName,
  type UpstreamStatus,
  upstreamConfPath,
  upstreamsCacheMs,
} from './host.ts'
export { followLocalClients, followUpstreams } from './machine.ts'
export { type InheritedSockets, type NameServer, type NameServerOptions, openNameServer } from './server.ts'
export { clusterDomain, nameServerAddress, type Zone, type ZoneInstance, zoneFilePath } from './zone.ts'
export { followZoneFile, parseZoneFile, type ZoneState } from './zone-file.ts'
