/**
 * The errors of the store's state machines. The etcd v2 tree itself is in `@cluster/kv-store/v2`.
 * @packageDocumentation
 */
export { KvStoreError, type KvStoreErrorCode } from './errors.ts'
