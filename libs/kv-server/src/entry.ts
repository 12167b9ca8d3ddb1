/**
 * What entries of the log do to the members in the store, for programs that read a data directory without opening it.
 * @packageDocumentation
 */
export { memberCommandsOf } from './replica/membership-store.ts'
