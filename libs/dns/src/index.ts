export { clusterDomain, nameServerAddress, type Zone, type ZoneMember } from './zone.ts'
