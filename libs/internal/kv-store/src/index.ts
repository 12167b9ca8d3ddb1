/**
 * The errors of the store's state machines. They are in `@cluster/kv-store/v2` and `@cluster/kv-store/v3`.
 * @packageDocumentation
 */
export { KvStoreError, type KvStoreErrorCode } from './errors.ts'
