/**
 * The effect of log entries on the stores and the stored member list, for programs that read a data directory without opening it.
 * @packageDocumentation
 */
export { entryToMemberCommands } from './replica/membership-store.ts'
export { applyCommand, createCommandCodec, createStoresRestorer } from './replica/store-machine.ts'
export type { LoggedCommand, Stores } from './replica/stores.ts'
