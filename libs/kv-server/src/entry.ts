/**
 * The effect of log entries on the stored member list, for programs that read a data directory without opening it.
 * @packageDocumentation
 */
export { entryToMemberCommands } from './replica/membership-store.ts'
