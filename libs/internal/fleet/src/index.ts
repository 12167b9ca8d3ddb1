/**
 * fleetd as a library. `createFleet` keeps a machine registered, runs its units, places units on machines while it is
 * the leader, and answers the fleet API v1. It works with any `Kv` and any `UnitManager`. `createRegistry` reads and
 * writes the state of a cluster in its store.
 * @packageDocumentation
 */
export type { CheckpointStorage } from './agent/checkpoint.ts'
export type { DataJobs } from './agent/data-jobs-port.ts'
export type { FileSetStorage } from './agent/file-sets.ts'
export type { SecretSetStorage } from './agent/secret-set-storage.ts'
export type { AuthorityPort } from './api/authority-port.ts'
export { assertLocalListener } from './api/check-listener.ts'
export type { ListCertificates, StoreMembers } from './api/context.ts'
export { createStoreClient, type StoreClientOptions } from './api/store-api.ts'
export { serveApiWorker } from './api/worker.ts'
export type { ApiWorker } from './api/worker-port.ts'
export type { FleetConfig, MachineRebooter, MachineShutdown } from './controller.ts'
export { FleetError, type FleetErrorCode } from './errors.ts'
export type { AuditEntry } from './events.ts'
export { createFleet, type Fleet, type FleetMachine, type FleetOptions, fleetDefaults } from './fleet.ts'
export type { LargeFileOptions, LargeFileStorage } from './large-files/ports.ts'
export { agentRights } from './registry/agent-rights.ts'
export type { ClusterView, RegistryMachine, RegistryUnit } from './registry/cluster-view.ts'
export { createKeyspace, type Keyspace } from './registry/keyspace.ts'
export { createRegistry, type Registry } from './registry/registry.ts'
export type { AgeCipher, AgeKey, AgePort } from './secrets/age-port.ts'
