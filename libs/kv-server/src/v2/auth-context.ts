/** Shared by the handlers of the auth API: reading records, and writing to the store below `/2`. */
import type { Command, StoreCommandResult, StorePath } from '@cluster/kv-store/v2'
import type { ByteString } from '@cluster/prelude'
import type { PasswordHasher } from '../auth/passwords.ts'
import { type AuthRecords, authEnabledKey, authRootKey, rolesPath, usersPath } from '../auth/records.ts'
import { proposeAndWait } from '../replica/commit.ts'
import type { Replica } from '../replica/replica.ts'

export type AuthContext = {
  readonly replica: Replica
  /**
   * Reads users and roles without counting in `/v2/stats/store`, after `awaitLinearizableRead` has counted the read.
   */
  readonly records: AuthRecords
  /** Reads users and roles, and counts each read in `/v2/stats/store`. */
  readonly counted: AuthRecords
  readonly hasher: PasswordHasher
}

/** One request of the auth API. `query` as sent; `body` as bytes, one character each. */
export type AuthRequest = { readonly method: string; readonly query: string; readonly body: ByteString }

/**
 * Waits until all previously committed entries are applied on this member. etcd does so by reading the record through
 * the log.
 */
export async function awaitLinearizableRead({ replica }: AuthContext, path: StorePath): Promise<void> {
  await proposeAndWait(replica, { kind: 'get', path, isRecursive: false, isSorted: false })
}

/** Creates a record, which must not exist yet. */
export const createAuthRecord = (
  context: AuthContext,
  path: StorePath,
  value: ByteString,
): Promise<StoreCommandResult> => write(context, createCommand(path, value, false))

/** Updates a record, which must exist. */
export const updateAuthRecord = (
  context: AuthContext,
  path: StorePath,
  value: ByteString,
): Promise<StoreCommandResult> =>
  write(context, { kind: 'update', path, value, deadlineMs: undefined, isRefresh: false })

/** Deletes a record, which must exist. */
export const deleteAuthRecord = (context: AuthContext, path: StorePath): Promise<StoreCommandResult> =>
  write(context, { kind: 'delete', path, isDirectory: false, isRecursive: false })

async function write(context: AuthContext, command: Command): Promise<StoreCommandResult> {
  await ensureDirectories(context)
  return proposeAndWait(context.replica, command)
}

/**
 * The first auth write, even a refused one, creates the directories and the auth flag. That uses four store indexes
 * (docs/rules/etcd-v2.md §2.1).
 */
async function ensureDirectories({ replica }: AuthContext): Promise<void> {
  if (replica.store.valueOf(authEnabledKey) !== undefined) return
  for (const path of [authRootKey, usersPath, rolesPath]) await proposeAndWait(replica, createCommand(path, '', true))
  await proposeAndWait(replica, createCommand(authEnabledKey, 'false', false))
}

const createCommand = (path: StorePath, value: ByteString, isDirectory: boolean): Command => ({
  kind: 'create',
  path,
  value,
  isDirectory,
  deadlineMs: undefined,
})

/** Whether Go's url.ParseQuery refuses a query. */
export const isMalformedQueryString = (query: string): boolean => /;|%(?![0-9a-fA-F]{2})/.test(query)
