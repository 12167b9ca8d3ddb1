/**
 * Deterministic simulation for replicated servers: virtual time, a network that drops, duplicates, delays and
 * partitions, disks that lose unflushed writes, and crashes at any moment. The seed determines the whole run.
 * @packageDocumentation
 */
export { type SimOptions, type SimOutcome, simulate } from './sim/simulate.ts'

// For simulations of other servers.

export { broken, violatedInvariant } from './sim/violation.ts'
export { faultPhaseMs, recoveryMs, World } from './sim/world.ts'
