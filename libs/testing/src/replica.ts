/**
 * Runs your `@cluster/replica` state machine on a simulated cluster, with crashes, pauses and a bad network. The seed
 * determines the whole run. Unlike the main entry, this one needs Node.
 * @packageDocumentation
 */

export { TestingError } from './errors.ts'
export {
  type ReplicaFault,
  type ReplicaSimulation,
  type ReplicaSimulationOptions,
  type SimulatedProposal,
  simulateReplica,
} from './replica/simulate-replica.ts'
export { ReplicaSimulationError } from './replica/simulation-error.ts'
