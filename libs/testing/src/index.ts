/**
 * Test your programs in one process and in virtual time: `simulateCluster` for those that use `@cluster/fleet-ops`, and
 * `createModelKv` for those that take a `Kv`. `@cluster/testing/replica` tests a state machine, and
 * `@cluster/testing/contracts/kv` an implementation of `Kv`.
 * @packageDocumentation
 */

export { TestingError } from './errors.ts'
export { createModelKv, type ModelKv, type ModelKvOptions } from './fakes/model-kv.ts'
export { createManualClock, type ManualClock } from './manual-clock.ts'
export {
  type SimulateClusterOptions,
  type SimulatedCluster,
  type SimulatedMachine,
  simulateCluster,
} from './simulate-cluster.ts'
