/** Store commands for one value without a TTL, such as the server's own records (members, users, roles). */
import type { StoreCommand, StorePath } from '@cluster/kv-store'
import type { ByteString } from '@cluster/prelude'

export const setCommand = (path: StorePath, value: ByteString) =>
  ({ kind: 'set', path, value, isDirectory: false, deadlineMs: undefined, isRefresh: false }) satisfies StoreCommand

/** Creates a value, which must not exist yet. */
export const createKeyCommand = (path: StorePath, value: ByteString) =>
  ({ kind: 'create', path, value, isDirectory: false, deadlineMs: undefined }) satisfies StoreCommand

/** Updates a value, which must exist. */
export const updateCommand = (path: StorePath, value: ByteString) =>
  ({ kind: 'update', path, value, deadlineMs: undefined, isRefresh: false }) satisfies StoreCommand

/** Deletes a value, which must exist. */
export const deleteCommand = (path: StorePath) =>
  ({ kind: 'delete', path, isDirectory: false, isRecursive: false }) satisfies StoreCommand

/** Deletes a value, or a directory with everything below it. */
export const deleteTreeCommand = (path: StorePath) =>
  ({ kind: 'delete', path, isDirectory: true, isRecursive: true }) satisfies StoreCommand
