/** fleetctl without a process, for tools/vectors, which replays recorded dialogues, and for the simulated operator. */
export { openFleetClient } from '../src/open-fleet.ts'
export { type AnyWorld, createComputer, fleetctlWith, runFleetctl } from './run-fleetctl.ts'
