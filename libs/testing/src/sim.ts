/**
 * A deterministic world for replicated servers: virtual time, a network that loses, repeats, delays and cuts, disks that
 * forget what was not flushed, and crashes at any moment. One seed decides all of it, and shows it again.
 * @packageDocumentation
 */
export { type SimOptions, type SimOutcome, simulate } from './sim/simulate.ts'

// For simulations of other servers.

export { broken, promiseOf } from './sim/violation.ts'
export { recoveryMs, stormMs, World } from './sim/world.ts'
