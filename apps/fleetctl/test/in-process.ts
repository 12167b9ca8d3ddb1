/** fleetctl without a process, for tools/vectors, which replays recorded dialogues against it. */
export { createStoreBackedClient } from '../src/machines/store-client.ts'
export { openFleetClient } from '../src/open-fleet.ts'
export { type AnyWorld, createComputer, fleetctlWith } from './run-fleetctl.ts'
